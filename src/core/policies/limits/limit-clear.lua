-- Removes a limit or a pattern. Managers then admit its waiting tasks in batches.
--
-- ARGV[4]: limit
-- Reply: 1 | 0 if the limit does not exist

-- @include core/queue/task/prelude

local limit = ARGV[4]
local key = KEY.limit(limit)
if redis.call('HDEL', key, LIMIT.concurrency, LIMIT.tokens, LIMIT.per_ms) == 0 then return 0 end
redis.call('HDEL', key, LIMIT.spent_until, LIMIT.burst)
if string.sub(limit, -1) == '*' then redis.call('SREM', KEY.limits, limit) end
lazy.limits.apply_change(limit)
return 1
