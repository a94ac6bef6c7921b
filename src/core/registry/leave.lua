#!lua flags=allow-oom
-- Deregisters an agent, so that it receives no more tasks. If it stopped, its record is deleted; if its lease expired,
-- it is shown as offline. A stopped instance that holds no tasks is removed immediately. Any other is declared dead,
-- and a manager rescues its tasks.
--
-- ARGV[3..]: agent, instance, reason: "stopped" | "lease_expired", ms to keep exposed capabilities and guards
-- ARGV[7..]: name and JSON of each capability that a stopping agent exposes
-- Reply: 1: the instance was the agent's current one; or it stopped, and an offline record was deleted | 0

-- @include common
-- @include declarations
-- @include core/policies/releases/traits

local agent, instance, reason, keep_ms = unpack(ARGV, 3, 6)
local json = redis.call('HGET', KEY.agents, agent)
local record = json and cjson.decode(json)
-- Another instance has replaced this one, and stays registered.
if not record or record.instance ~= instance then return 0 end

-- A bus-only agent returns under the same instance name, so the report of its loss may be stale.
local is_lost_bus_agent = reason == 'lease_expired' and is_bus_only(instance)
if is_lost_bus_agent and lease_of(instance) > now then return 0 end

-- Such an agent consumes as soon as it reconnects, before the registry knows, so keep its queues for another hour.
local needed_until = is_lost_bus_agent and digits(now + 3600000) or now
local was_online = redis.call('HDEL', KEY.owners, instance) == 1
for _, capability in ipairs(record.capabilities) do
  redis.call('HDEL', KEY.offers(capability.name), agent)
  declare_limits(capability.name, agent, '')
  redis.call('HDEL', KEY.openings(capability.name), agent)
  if was_online then redis.call('ZADD', KEY.queues, 'GT', needed_until, capability.name) end
end
withdraw_kinds(record)
if was_online and reason == 'stopped' then
  local exposed = KEY.leftExposed
  for _, capability in ipairs(record.capabilities) do
    redis.call('HDEL', exposed, capability.name)
    local guards, guard = KEY.leftGuards(capability.name), capability.untrusted
    redis.call('ZREM', guards, 'ask ' .. agent, 'refuse ' .. agent)
    if guard == 'ask' or guard == 'refuse' then
      redis.call('ZREMRANGEBYSCORE', guards, '-inf', digits(now - tonumber(keep_ms)))
      redis.call('ZADD', guards, digits(now), guard .. ' ' .. agent)
      redis.call('PEXPIRE', guards, keep_ms)
    end
  end
  for i = 7, #ARGV, 2 do
    local name, described = unpack(ARGV, i, i + 1)
    redis.call('HSET', exposed, name, digits(now) .. ' ' .. described)
  end
  if #ARGV > 6 then redis.call('PEXPIRE', exposed, keep_ms) end
end
if was_online then redis.call('ZADD', KEY.queues, 'GT', needed_until, encode_inbox(agent)) end
redis.call('HDEL', KEY.lent, instance)
redis.call('HDEL', KEY.stalled, instance)
redis.call('SREM', KEY.draining, agent)
redis.call('HDEL', KEY.health, agent)
if reason == 'stopped' then
  redis.call('HDEL', KEY.agents, agent)
  redis.call('DEL', KEY.beat(agent))
  if redis.call('EXISTS', KEY.held(instance)) == 0 then
    redis.call('ZREM', KEY.instances, instance)
    forget_traits(instance)
  end
end
if lease_of(instance) > now then redis.call('ZADD', KEY.instances, EXPIRED, instance) end
if was_online then announce_left(agent, instance, reason) end
return (was_online or reason == 'stopped') and 1 or 0
