-- Pauses, resumes or removes a schedule. Its existing tasks are not affected.
--
-- ARGV[4..]: name, "pause" | "resume" | "remove", ms of the next occurrence after resuming | ''
-- Reply: 1 | 0 if the schedule does not exist

-- @include core/queue/task/prelude
-- @lazy core/queue/submit/debounce
-- @include schedule-common

local name, change, next_at = unpack(ARGV, 4, 6)
local key = KEY.schedule(name)
if redis.call('EXISTS', key) == 0 then return 0 end
if change == 'remove' then
  redis.call('DEL', key)
  redis.call('ZREM', KEY.schedules, name)
  return 1
end
hold_if_due(key, now)
redis.call('HINCRBY', key, SCHEDULE.revision, 1)
redis.call('HSET', key, SCHEDULE.updated_at, now)
redis.call('HDEL', key, SCHEDULE.next_at)
if change == 'pause' then
  redis.call('HSET', key, SCHEDULE.paused, 1)
else
  redis.call('HDEL', key, SCHEDULE.paused)
  if next_at ~= '' then redis.call('HSET', key, SCHEDULE.next_at, next_at) end
end
schedule_check(name)
return 1
