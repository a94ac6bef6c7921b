-- Hands a running task off to another capability or agent, or records a request to do so.
--
-- ARGV[4..]:
--   id
--   token
--   max_handoffs: the maximum number of handoffs per task
--   request: JSON
--   answer: JSON, if the handoff takes effect immediately | '': it waits for an answer
--   capability, agent | '', body: the task's new values
-- Reply: {"noted", number of the handoff} | {"stale"} | {"full"}: the task has reached its handoff limit

-- @include core/queue/task/prelude
-- @lazy core/queue/waits/suspended
-- @include transfer

local id, token, max_handoffs, request, answer, capability, agent, body = unpack(ARGV, 4, 11)
local key = KEY.task(id)
local task = HMGET(key, TASK.state, TASK.token, TASK.handoffs, TASK.handed_over)
if task.state ~= 'running' or task.token ~= token then return { 'stale' } end
if (tonumber(task.handed_over) or 0) >= tonumber(max_handoffs) then return { 'full' } end
local number = (tonumber(task.handoffs) or 0) + 1
redis.call('HSET', key, TASK.handoffs, number)
redis.call('HSET', KEY.handoffs(id), number, request)
if answer ~= '' then
  transfer(id, number, answer, capability, agent, body)
else
  redis.call('HSET', key, TASK.asks, number .. ' ' .. token)
end
return { 'noted', number }
