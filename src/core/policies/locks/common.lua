-- The prelude of every lock script.
--
-- ARGV[1..2], for every script:
--   key prefix
--   the time in ms (tests only) | '' to use the Redis clock
-- Each script's own arguments start at ARGV[3]. Scripts ignore KEYS: see base/redis/script.ts.

-- @include base/redis/now
-- @include core/queue/task/ids
