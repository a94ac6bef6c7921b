-- Ends the delay of a scheduled or retrying task. Limits, locks and gates still apply.
--
-- The arguments of each call (calls.lua): id, `states` and `seen` of as-selected.lua, and JSON of the act for its history
-- Its reply: {"done", {tasks that are now ready}} | {"changed"}; see BacklogAnswer

-- @include core/queue/task/prelude
-- @include core/queue/graph/cancellation/as-selected
-- @include core/queue/task/calls

local budget = BUDGET

-- The expiration of a task counts from the end of its delay.
local function advance_expiry(id, task)
  local allowed_ms = task.start_by - task.not_before
  if allowed_ms <= 0 or tonumber(task.not_before) <= now then return end
  expire_at(id, task, now + allowed_ms)
end

local function run_now(given)
  local id, states, seen, act = unpack(given)
  local task = read_task(id)
  if task.state ~= 'scheduled' and task.state ~= 'retrying' or is_open(id) then return { 'changed' } end
  if not is_as_selected(task, states, seen) then return { 'changed' } end
  if task.not_before and can_expire(task) then advance_expiry(id, task) end
  add_act(id, act)
  redis.call('ZREM', KEY.timers, id)
  redis.call('HDEL', KEY.task(id), TASK.not_before)

  local ready = {}
  make_ready(id, ready, task)
  budget = policies.admit(budget, ready)
  return { 'done', ready }
end

local replies = each_call(run_now)
flush_notices()
return replies
