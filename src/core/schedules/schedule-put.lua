-- Stores or replaces a schedule. A replaced schedule keeps its counters, last task, held occurrences and paused state.
--
-- ARGV[4..]:
--   name
--   spec: JSON
--   anchor_at: ms from which its intervals are counted
--   next_at: ms of its next occurrence
--   replace: 1 | 0
-- Reply: "stored" | "exists"

-- @include core/queue/task/prelude
-- @lazy core/queue/submit/debounce
-- @include schedule-common

local name, spec, anchor_at, next_at, replace = unpack(ARGV, 4, 8)
local key = KEY.schedule(name)
local schedule = HMGET(key, SCHEDULE.revision, SCHEDULE.paused, SCHEDULE.next_at)
if schedule.revision and replace ~= '1' then return 'exists' end
redis.call('HSETNX', key, SCHEDULE.created_at, now)
redis.call('HSET', key, SCHEDULE.spec, spec, SCHEDULE.anchor_at, anchor_at, SCHEDULE.updated_at, now)
redis.call('HINCRBY', key, SCHEDULE.revision, 1)
if schedule.next_at ~= next_at then hold_if_due(key, now) end
if schedule.paused ~= '1' then redis.call('HSET', key, SCHEDULE.next_at, next_at) end
schedule_check(name)
return 'stored'
