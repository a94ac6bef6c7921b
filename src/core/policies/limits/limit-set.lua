-- Defines or changes a limit or a pattern. Running tasks continue, and a manager admits the tasks that now fit.
--
-- ARGV[4..]; '' for an absent value:
--   limit
--   concurrency
--   tokens: per period
--   per_ms: length of the period
--   burst
-- Reply: "set" | "changed"

-- @include core/queue/task/prelude

local limit, concurrency, tokens, per_ms, burst = unpack(ARGV, 4, 8)
local key = KEY.limit(limit)
local is_known = redis.call('HEXISTS', key, LIMIT.concurrency) == 1 or redis.call('HEXISTS', key, LIMIT.tokens) == 1
if concurrency == '' then
  redis.call('HDEL', key, LIMIT.concurrency)
else
  redis.call('HSET', key, LIMIT.concurrency, concurrency)
end
if tokens == '' then
  redis.call('HDEL', key, LIMIT.tokens, LIMIT.per_ms, LIMIT.spent_until)
else
  -- Spent tokens stay spent, or every change would admit a burst. Cap them at an empty bucket of the new rate, since
  -- tokens spent under a lower rate would block all tasks for as long as they took to accrue there.
  redis.call('HSET', key, LIMIT.tokens, tokens, LIMIT.per_ms, per_ms)
  local rate = { tokens = tonumber(tokens), per_ms = tonumber(per_ms), burst = tonumber(burst) or tonumber(tokens) }
  local latest = now + lazy.limits.max_ahead(rate, redis.call('HGET', key, LIMIT.last_weight))
  if (tonumber(redis.call('HGET', key, LIMIT.spent_until) or '') or 0) > latest then
    redis.call('HSET', key, LIMIT.spent_until, lazy.limits.exactly(latest))
  end
end
redis.call('HDEL', key, LIMIT.spent_at, LIMIT.burst)
if burst ~= '' then redis.call('HSET', key, LIMIT.burst, burst) end
redis.call('SADD', KEY.limits, limit)
lazy.limits.apply_change(limit)
return is_known and 'changed' or 'set'
