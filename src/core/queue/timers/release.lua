#!lua flags=allow-oom
-- Polled by managers, and called by agents that find a timer overdue. Makes due scheduled and retrying tasks ready,
-- resumes suspended tasks, releases dependents left by an earlier call, and runs the timers of the policies.
--
-- ARGV[4..]: the maximum number of tasks; 1 if ready tasks may be assigned to agents with free slots | 0
-- Reply: {tasks that are now ready}, {dependents that ended}, 1 if work remains | 0, ms until the next timer | -1

-- @include core/queue/task/prelude
-- @lazy core/queue/waits/suspended
-- @include core/queue/graph/finish-task
-- @include core/queue/graph/cancellation/cancel-gate
-- @include core/queue/attempt/start
-- @include core/queue/deliver/assign-ready

local assigns = ARGV[5]
local max = tonumber(ARGV[4])
-- A manager calls this script only while one of these indexes exists: see core/pending-work.ts.
local timers, releasing = KEY.timers, KEY.releasing

-- A policy adds its sorted sets by due time. A manager wakes up for those in `timed`, and finds the others when it polls.
-- @hook timers(timed, polled) return timed, polled

-- A policy handles its due entries, making up to `budget` tasks ready. -> the remaining budget
-- @hook due(budget, ready) return budget

local timed, polled = policies.timers({ timers, KEY.suspended }, { releasing, KEY.stopping })

-- -> 0 if an entry is due | -1 if there is none
local function ms_until_first(indexes)
  local first
  for _, index in ipairs(indexes) do
    local at = tonumber(redis.call('ZRANGE', index, 0, 0, 'WITHSCORES')[2])
    if at and at < (first or math.huge) then first = at end
  end
  return first and math.max(0, math.ceil(first - now)) or -1
end

-- Most calls find only tasks that wait for a later time.
if redis.call('EXISTS', unpack(polled)) == 0 then
  local wait = ms_until_first(timed)
  if wait ~= 0 then return { {}, {}, 0, wait } end
end

local ready, ended = {}, {}
local due = redis.call('ZRANGEBYSCORE', timers, '-inf', now, 'LIMIT', 0, max)
-- The most urgent go first, since they compete for the slots of limits.
local by_class = { {}, {}, {}, {} }
for _, id in ipairs(due) do
  table.insert(by_class[(redis.call('HGET', KEY.task(id), TASK.priority) or 0) + 1], id)
end
for _, ids in ipairs(by_class) do
  for _, id in ipairs(ids) do
    redis.call('ZREM', timers, id)
    local task = read_task(id)
    if task.state == 'scheduled' or task.state == 'retrying' then make_ready(id, ready, task) end
  end
end
local parents = redis.call('ZRANGEBYSCORE', releasing, '-inf', now, 'LIMIT', 0, 50)
local budget = max - #due
if #parents > 0 then budget = select(2, release_dependents(parents, budget, ready, ended)) end
if redis.call('EXISTS', KEY.stopping) == 1 then lazy.grace.finish_due(max) end
budget = policies.due(budget, ready)
resume_waiters(ready)
for _, id in ipairs(redis.call('ZRANGEBYSCORE', KEY.suspended, '-inf', now, 'LIMIT', 0, math.max(0, budget))) do
  if budget <= 0 then break end
  budget = budget - 1 - lazy.suspended.check_suspended(id, ready)
end
if assigns == '1' then lazy.assign_all(ready) end
policies.flush()
local wait = ms_until_first(timed)
local more = #due >= max or wait == 0 or ms_until_first(polled) == 0
flush_notices()
return { ready, ended, more and 1 or 0, wait }
