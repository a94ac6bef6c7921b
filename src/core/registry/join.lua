-- Registers or updates an agent. A new instance replaces the old one, which is declared dead and has its tasks rescued.
-- A new or rejoining instance starts undrained, with unknown health.
--
-- ARGV[3..]:
--   agent
--   instance
--   kind: "full" | "bus" | "http"
--   lease_ms
--   capacity
--   card: JSON of the agent's card, without its opening '{'
--   only if the id is free: "new" | "running": and the instance has its lease | ''
--   traits: see writeTraits in policies/releases/traits.ts
-- ARGV[11..]: per capability that it offers: '<name> <default expiration in ms | 0> <limits>'
-- Reply: JSON of its record | nil if it did not join
--
-- The JSON is built by concatenation: cjson would turn empty lists into objects and truncate long numbers.

-- @include common
-- @include declarations
-- @include core/policies/releases/traits

local agent, instance, kind, lease_ms, capacity, card, if_free, traits = unpack(ARGV, 3, 10)
lease_ms, capacity = tonumber(lease_ms), tonumber(capacity)
local old_json = redis.call('HGET', KEY.agents, agent)
local old = old_json and cjson.decode(old_json)

local function is_registered(one) return redis.call('HEXISTS', KEY.owners, one) == 1 and lease_of(one) > GONE end
if if_free ~= '' and old and old.instance ~= instance and is_registered(old.instance) then return false end
if if_free == 'running' and not is_registered(instance) then return false end

-- An instance that had another id gives it up.
local former, stays_draining = redis.call('HGET', KEY.owners, instance), false
local former_json = former and former ~= agent and redis.call('HGET', KEY.agents, former)
local former_record = former_json and cjson.decode(former_json)
if former_record and former_record.instance == instance then
  for _, capability in ipairs(former_record.capabilities) do
    redis.call('HDEL', KEY.offers(capability.name), former)
    redis.call('HDEL', KEY.openings(capability.name), former)
    declare_limits(capability.name, former, '')
  end
  withdraw_kinds(former_record)
  redis.call('HDEL', KEY.agents, former)
  redis.call('HDEL', KEY.health, former)
  redis.call('DEL', KEY.beat(former))
  redis.call('ZADD', KEY.queues, 'GT', now, encode_inbox(former))
  stays_draining = redis.call('SREM', KEY.draining, former) == 1
  announce_left(former, '', 'stopped')
end

local is_new = not old or old.instance ~= instance or lease_of(instance) <= now
if old and old.instance ~= instance and redis.call('HEXISTS', KEY.owners, old.instance) == 1 then
  redis.call('ZADD', KEY.instances, GONE, old.instance)
  announce_left(agent, old.instance, 'replaced')
end

local offered = {}
for i = 11, #ARGV do
  local capability, expiration, limits = string.match(ARGV[i], '^(%S+) (%d+) (.*)$')
  -- It outlasts the agent, so that tasks expire while none is running.
  if expiration == '0' then
    redis.call('HDEL', KEY.expirations, capability)
  else
    redis.call('HSET', KEY.expirations, capability, expiration)
  end
  offered[capability] = true
  redis.call('HSET', KEY.offers(capability), agent, encode_offer(digits(capacity), instance))
  declare_limits(capability, agent, limits)
end
for _, capability in ipairs(cjson.decode('{' .. card).capabilities) do
  if capability.label_fields and next(capability.label_fields) then
    redis.call('HSET', KEY.labelFields, capability.name, cjson.encode(capability.label_fields))
  else
    redis.call('HDEL', KEY.labelFields, capability.name)
  end
end
for _, capability in ipairs(old and old.capabilities or {}) do
  -- The agent advertises its openings again once it takes tasks.
  redis.call('HDEL', KEY.openings(capability.name), agent)
  if not offered[capability.name] then
    redis.call('HDEL', KEY.offers(capability.name), agent)
    declare_limits(capability.name, agent, '')
  end
end
if old then withdraw_kinds(old) end
record_traits(instance, traits, offered)
-- A bus-only agent cannot read its list, so a manager must (routing/serve-lists.lua).
if kind == 'bus' and redis.call('EXISTS', KEY.pickList(own_list(agent))) == 1 then
  redis.call('ZADD', KEY.routes, now, own_list(agent))
end

local is_same = not is_new and string.sub(old_json, -#card) == card
local created, updated = old and old.created_at or iso(now), is_same and old.updated_at or iso(now)
local record = '"instance":"'
  .. instance
  .. '","kind":"'
  .. kind
  .. '","created_at":"'
  .. created
  .. '","updated_at":"'
  .. updated
  .. '",'
  .. card
redis.call('HSET', KEY.agents, agent, '{' .. record)
redis.call('HSET', KEY.owners, instance, agent)
redis.call('ZADD', KEY.instances, now + lease_ms, instance)
redis.call('SET', KEY.beat(agent), digits(now), 'PX', BEAT_MS)
if is_new then
  redis.call(stays_draining and 'SADD' or 'SREM', KEY.draining, agent)
  redis.call('HDEL', KEY.health, agent)
end

local full = full_record(agent, instance, capacity, record)
if not is_same then announce('{"kind":"' .. (is_new and 'joined' or 'changed') .. '","agent":' .. full .. '}') end
return full
