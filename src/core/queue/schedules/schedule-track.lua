-- Makes the overlap policy of a schedule apply to one of its tasks again, if the schedule exists.
--
-- ARGV[4..]: name, id of the task
-- Reply: 0

-- @include core/queue/tasks/redis/lua/prelude
-- @lazy core/queue/tasks/redis/lua/debounce
-- @include schedule-common

local key = schedule_key(ARGV[4])
if redis.call('EXISTS', key) == 1 then track_task(key, ARGV[5]) end
return 0
