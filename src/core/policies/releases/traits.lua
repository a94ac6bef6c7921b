-- Records what an agent has that a task may need: see routes.lua. Included by the registry scripts.

-- @include core/registry/common
-- @include core/policies/releases/services

-- Agents with the same traits are neighbors in the sorted set of a capability.
local function kind_entry(text, capability, instance)
  local traits, own_versions = decode_traits(text), ','
  for name, version in string.gmatch(traits.versions, '([^,=]+)=([^,]+)') do
    if name == capability then own_versions = own_versions .. name .. '=' .. version .. ',' end
  end
  traits.versions = own_versions
  return KEY.kinds(capability), encode_kind(traits, instance)
end

-- `record`: the agent's stored record. Its traits stay until the instance is forgotten, for the rescue of its tasks.
local function withdraw_kinds(record)
  local traits = redis.call('HGET', KEY.traits, record.instance)
  for _, capability in ipairs(record.capabilities) do
    redis.call('ZREM', kind_entry(traits or NO_TRAITS, capability.name, record.instance))
  end
end

local function forget_traits(instance) redis.call('HDEL', KEY.traits, instance) end

-- `capabilities`: a set of names.
local function record_traits(instance, traits, capabilities)
  if traits == NO_TRAITS then
    forget_traits(instance)
  else
    redis.call('HSET', KEY.traits, instance, traits)
  end
  local decoded = decode_traits(traits)
  local release = decoded.release
  local all, names = read_releases(), {}
  for capability in pairs(capabilities) do
    names[#names + 1] = capability
  end
  table.sort(names)
  if release then join_service(all, release, names) end
  for _, capability in ipairs(names) do
    if not release or service_in(all[release], capability).percent > 0 then relieve(all, capability) end
    local key, entry = kind_entry(traits, capability, instance)
    redis.call('ZADD', key, 0, entry)
    if release then
      local offers = { capability }
      for tag in string.gmatch(decoded.tags, '[^,]+') do
        offers[#offers + 1] = capability .. '?' .. tag
      end
      redis.call('SADD', KEY.releaseCapabilities(release), unpack(offers))
    end
  end
end
