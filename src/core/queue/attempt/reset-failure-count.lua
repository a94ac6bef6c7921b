#!lua flags=allow-oom
-- Resets a task's counts of failed and lost attempts, because the running attempt got further than any before.
--
-- ARGV[4..]: id, token
-- Reply: 1 | 0 if the token is stale

-- @include core/queue/task/prelude

local id, token = unpack(ARGV, 4, 5)
local key = KEY.task(id)
local task = HMGET(key, TASK.state, TASK.token, TASK.resident)
if not accepts_token(task, token) then return 0 end
redis.call('HDEL', key, TASK.failed_attempts, TASK.lost_attempts, TASK.rate_limited, TASK.outage, TASK.failed_on)
return 1
