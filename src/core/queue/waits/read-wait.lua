-- Reads what a blocked or suspended task waits for, unless its wait has a time limit.
--
-- ARGV[4..]: id, the maximum number of targets
-- Reply: {1 if one target is enough | 0, {targets}} | {}: there is no such wait, or it has too many targets

-- @include core/queue/task/prelude
-- @include blockers

local id, max_targets = ARGV[4], tonumber(ARGV[5])
local task = HMGET(KEY.task(id), TASK.state, TASK.resumes_on, TASK.resumes_at, TASK.order_key)
local is_blocked = task.state == 'blocked'
if not is_blocked and task.state ~= 'suspended' or task.resumes_at then return {} end
if redis.call('SCARD', KEY.open(id)) > max_targets then return {} end
local targets = redis.call('SMEMBERS', KEY.open(id))
if is_blocked then targets = blockers(id, targets, task.order_key) end
return { task.resumes_on == 'any' and 1 or 0, targets }
