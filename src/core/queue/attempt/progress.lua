#!lua flags=allow-oom
-- Records the progress of a running attempt.
--
-- ARGV[4..]: id, token, fraction from 0 to 1, note | ''
-- Reply: 1 | 0 if the token is stale

-- @include core/queue/task/prelude

local id, token, fraction, note = unpack(ARGV, 4, 7)
local key = KEY.task(id)
local task = HMGET(key, TASK.state, TASK.token, TASK.resident)
if not accepts_token(task, token) then return 0 end
redis.call('HSET', key, TASK.progress, fraction, TASK.progress_note, note, TASK.active_at, NOW)
return 1
