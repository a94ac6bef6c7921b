#!lua flags=allow-oom
-- Pauses a limit, or ends its pause. A pause is never shortened by another pause.
--
-- ARGV[4..]: limit; the duration in ms | 0: resume
-- Reply: the ms for which it is now paused; for a resume, 1 if it was paused | 0

-- @include core/queue/task/prelude

local limit, ms = ARGV[4], tonumber(ARGV[5])
local key = KEY.limit(limit)
local before = tonumber(redis.call('HGET', key, LIMIT.paused_until) or '') or 0
if ms == 0 then
  if redis.call('HDEL', key, LIMIT.paused_until) == 1 then lazy.limits.apply_change(limit) end
  return before > now and 1 or 0
end
local ends = math.max(before, now + ms)
redis.call('HSET', key, LIMIT.paused_until, digits(ends))
redis.call('SADD', KEY.limits, limit)
lazy.limits.check_limit_at(limit, ends)
if before <= now then
  -- Agents may hold claimed tasks that have not started. The id is PAUSE_NOTICE in store.ts.
  for _, instance in ipairs(redis.call('ZRANGE', KEY.instances, 0, -1)) do
    if not is_bus_only(instance) and redis.call('EXISTS', KEY.held(instance)) == 1 then
      notify(instance, '{"kind":"wake","id":"#limit-paused"}')
    end
  end
  flush_notices()
end
return ends - now
