#!lua flags=allow-oom
-- Renews the lease of an instance, even if it expired unnoticed while Redis was down. An instance that was declared
-- dead stays dead: its tasks are being rescued, although it may believe that it still runs them.
--
-- ARGV[3..]: instance, lease in ms, for how many ms its event loop has been blocked | ''
-- Reply: "renewed" | "lost"

-- @include common

local instance, lease_ms, stalled_ms = ARGV[3], tonumber(ARGV[4]), tonumber(ARGV[5])
local agent = redis.call('HGET', KEY.owners, instance)
if agent then
  if lease_of(instance) <= GONE then return 'lost' end
  redis.call('SET', KEY.beat(agent), digits(now), 'PX', BEAT_MS)
elseif not (string.find(instance, '^manager%-%w+$') or string.find(instance, '^client%-%w+$')) then
  return 'lost'
end
-- Managers and clients run no tasks that could have been rescued, so their leases are always renewed.
redis.call('ZADD', KEY.instances, now + lease_ms, instance)
if agent then
  local changes = stalled_ms and redis.call('HSETNX', KEY.stalled, instance, digits(now - stalled_ms))
    or redis.call('HDEL', KEY.stalled, instance)
  if changes == 1 then announce_changed(agent, redis.call('HGET', KEY.agents, agent)) end
end
return 'renewed'
