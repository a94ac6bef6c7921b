#!lua flags=allow-oom
-- Removes and returns finished runs, for a manager to log and count.
--
-- ARGV[4]: the maximum number of runs
-- Reply, per run: JSON, oldest first

-- @include core/queue/task/prelude

local max = ARGV[4]
return redis.call('LPOP', KEY.endings, max) or {}
