-- Makes the overlap policy of a schedule apply to one of its tasks again, if the schedule exists.
--
-- ARGV[4..]: name, id of the task
-- Reply: 0

-- @include core/queue/task/prelude
-- @lazy core/queue/submit/debounce
-- @include schedule-common

local name, id = ARGV[4], ARGV[5]
local key = KEY.schedule(name)
if redis.call('EXISTS', key) == 1 then track_task(key, id) end
return 0
