-- Accepts or declines a handoff. Its task is suspended for it or about to be, because the recipient may answer before
-- the requesting attempt ends.
--
-- ARGV[4..]:
--   id
--   number: the handoff's index in the task
--   answer: JSON
--   accepted: 1 | 0
--   capability, agent | '', body: the task's new values, if accepted
-- Reply: "answered" | "not_waiting": already answered or expired | "unknown", {the task, if it is now ready}

-- @include core/queue/task/prelude
-- @lazy core/queue/waits/suspended
-- @include transfer

local id, number, answer, accepted, capability, agent, body = unpack(ARGV, 4, 10)
local target = '#handoff:' .. number
local task = HMGET(KEY.task(id), TASK.state, TASK.token, TASK.asks, TASK.resident, TASK.holder)
if not task.state then return { 'unknown', {} } end
local waits = false
if task.state == 'suspended' then
  waits = redis.call('SISMEMBER', KEY.open(id), target) == 1
elseif task.state == 'running' and task.asks == number .. ' ' .. task.token then
  waits = redis.call('HEXISTS', KEY.once(id), target) == 0
end
if not waits or redis.call('HEXISTS', KEY.handoffs(id), number) == 0 then return { 'not_waiting', {} } end
if accepted == '1' then
  transfer(id, number, answer, capability, agent, body)
  if task.resident then lazy.suspended.evict(id, task.holder) end
else
  record_answer(id, number, answer)
end
local ready = {}
lazy.suspended.target_ended(id, target, ready)
return { 'answered', ready }
