#!lua flags=allow-oom
-- Resumes a resident task on its holder, whether or not its wait has ended. The same handler continues under the same
-- token, so nothing that keeps a task from starting applies to it. It only needs the slots of its limits again.
--
-- ARGV[4..]:
--   id, token, holder
--   action: "continue" | "end": the handler has ended, and needs no slots | "drop": the holder does not have the handler
-- Reply: {outcome, the number of the attempt | 0, the task's class, {tasks that are now ready}}. See ResidentAnswer in store.ts

-- @include core/queue/task/prelude
-- @lazy core/queue/waits/suspended
-- @include core/queue/graph/cancellation/cancel-gate
-- @include core/queue/attempt/start

local id, token, holder, action = unpack(ARGV, 4, 7)
local task, ready = read_task(id), {}

local function drop()
  if not task.resident then return end
  redis.call('HDEL', KEY.task(id), TASK.resident)
  if task.recalled then lazy.suspended.resume(id, ready) end
end

local function has_limits()
  if not task.awaits_budget then return lazy.limits.retake(id, task.limit) end
  -- Handlers that waited for a budget continue together, and have yet to make the calls that their tokens were for.
  task.resumes = nil
  return lazy.limits.has_room(id, task)
end

local function resume()
  if task.token ~= token then return 'gone' end
  if task.state == 'running' then return 'resumed', tonumber(task.attempt) end
  if not task.resident then return is_final(task.state) and 'ended' or 'gone' end
  if action == 'continue' then
    -- A manager ends such a task soon.
    if is_late(task.deadline_at) or is_stopped(id, task) then return 'busy' end
    if task.limit and not has_limits() then return 'busy' end
  end
  redis.call('SADD', KEY.held(holder), id)
  -- A handoff whose wait has ended can no longer be answered.
  if task.recalled and task.asks then redis.call('HDEL', KEY.task(id), TASK.asks) end
  lazy.suspended.stop_waiting(id, task)
  forget_targets(id, task)
  keeps_token[task], task.ready_at = true, NOW
  local attempt = next_attempt(task)
  begin_attempt(id, task, holder)
  return 'resumed', attempt
end

local outcome, attempt
if task.holder ~= holder then
  outcome = task.state and 'gone' or 'ended'
elseif action == 'drop' then
  drop()
else
  outcome, attempt = resume()
end
policies.admit(BUDGET, ready)
policies.flush()
flush_notices()
return { outcome or 'gone', attempt or 0, tonumber(task.priority) or 0, ready }
