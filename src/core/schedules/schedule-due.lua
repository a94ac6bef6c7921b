#!lua flags=no-writes
-- Returns the schedules that are due for a check, most overdue first.
--
-- ARGV[4]: maximum number of schedules
-- Reply: ms now, {name, ...}

-- @include core/queue/task/prelude
-- @lazy core/queue/submit/debounce
-- @include schedule-common

local max = tonumber(ARGV[4])
return { now, redis.call('ZRANGEBYSCORE', KEY.schedules, '-inf', now, 'LIMIT', 0, max) }
