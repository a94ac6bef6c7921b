-- Defers the next check of a due schedule that could not be processed. No occurrence is skipped.
--
-- ARGV[4..]: name, delay in ms
-- Reply: 0

-- @include core/queue/task/prelude
-- @lazy core/queue/submit/debounce
-- @include schedule-common

local name, ms = unpack(ARGV, 4, 5)
local at = redis.call('ZSCORE', KEY.schedules, name)
-- If the schedule is no longer due, another manager processed it, or it was paused or removed.
if at and tonumber(at) <= now then redis.call('ZADD', KEY.schedules, now + tonumber(ms), name) end
return 0
