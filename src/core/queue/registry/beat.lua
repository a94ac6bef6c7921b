#!lua flags=allow-oom
-- Renews the lease of an instance, even if it expired unnoticed while Redis was down. An instance that was declared
-- dead stays dead: its tasks are being rescued, although it may believe that it still runs them.
--
-- ARGV[3..]: instance, lease in ms
-- Reply: "renewed" | "lost"

-- @include common

local instance, lease_ms = ARGV[3], tonumber(ARGV[4])
local agent = redis.call('HGET', OWNERS, instance)
if agent then
  if lease_of(instance) <= GONE then return 'lost' end
  redis.call('SET', PREFIX .. ':beat:' .. agent, ms(now), 'PX', BEAT_MS)
elseif not (string.find(instance, '^manager%-%w+$') or string.find(instance, '^client%-%w+$')) then
  return 'lost'
end
-- Managers and clients run no tasks that could have been rescued, so their leases are always renewed.
redis.call('ZADD', INSTANCES, now + lease_ms, instance)
return 'renewed'
