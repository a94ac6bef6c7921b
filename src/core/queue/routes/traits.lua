-- Records what an agent has that a task may need: see routes.lua. Included by the registry scripts.
--
-- Redis users created by an earlier version may lack these keys, so agents without traits access them with redis.pcall.

-- @include core/queue/registry/common

local TRAITS, RELEASES = PREFIX .. ':waiters:#traits', PREFIX .. ':waiters:#releases'
local NO_TRAITS = '- , ,'

-- Agents with the same traits are neighbors in the sorted set of a capability.
local function kind_entry(traits, capability, instance)
  local release, all_versions, tags = string.match(traits, '^(%S+) (%S+) (%S+)$')
  local versions = ','
  for name, version in string.gmatch(all_versions, '([^,=]+)=([^,]+)') do
    if name == capability then versions = versions .. name .. '=' .. version .. ',' end
  end
  return PREFIX .. ':waiters:#kinds:' .. capability, table.concat({ release, versions, tags, instance }, ' ')
end

-- `record`: the agent's stored record. Its traits stay until the instance is forgotten, for the rescue of its tasks.
local function withdraw_kinds(record)
  local traits = redis.pcall('HGET', TRAITS, record.instance)
  for _, capability in ipairs(record.capabilities) do
    redis.pcall('ZREM', kind_entry(type(traits) == 'string' and traits or NO_TRAITS, capability.name, record.instance))
  end
end

local function forget_traits(instance) redis.pcall('HDEL', TRAITS, instance) end

-- The rank of a release that becomes the newest.
local function next_rank()
  local top, stored = 0, redis.call('HGETALL', RELEASES)
  for i = 2, #stored, 2 do
    top = math.max(top, tonumber(string.match(stored[i], '^%d+ (%d+)')))
  end
  return top + 1
end

-- `capabilities`: a set of names.
local function record_traits(instance, traits, capabilities)
  if traits == NO_TRAITS then
    forget_traits(instance)
  else
    redis.call('HSET', TRAITS, instance, traits)
  end
  local release = string.match(traits, '^[^-]%S*')
  if release and redis.call('HEXISTS', RELEASES, release) == 0 then
    redis.call('HSET', RELEASES, release, string.format('%.0f %d 100 ', now, next_rank()))
  end
  for capability in pairs(capabilities) do
    local key, entry = kind_entry(traits, capability, instance)
    redis.pcall('ZADD', key, 0, entry)
    if release then
      local offers = { capability }
      for tag in string.gmatch(string.match(traits, '%S+$'), '[^,]+') do
        offers[#offers + 1] = capability .. '?' .. tag
      end
      redis.call('SADD', PREFIX .. ':waiters:#release:' .. release, unpack(offers))
    end
  end
end
