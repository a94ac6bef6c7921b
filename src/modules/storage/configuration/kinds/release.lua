-- A release. The value is the members of its set of capabilities, separated by commas, then a space and its record.

-- @include core/queue/tasks/redis/lua/common

local kind, RELEASES = {}, PREFIX .. ':waiters:#releases'
local function capabilities_key(name) return PREFIX .. ':waiters:#release:' .. name end

function kind.names()
  local stored, names = redis.call('HGETALL', RELEASES), {}
  for i = 1, #stored, 2 do
    names[#names + 1] = stored[i]
  end
  return names
end

function kind.read(name)
  local record = redis.call('HGET', RELEASES, name)
  if not record then return false end
  local capabilities = redis.call('SMEMBERS', capabilities_key(name))
  table.sort(capabilities)
  return table.concat(capabilities, ',') .. ' ' .. record
end

function kind.write(name, value)
  if value then
    local capabilities, record = string.match(value, '^(%S*) (.*)$')
    redis.call('HSET', RELEASES, name, record)
    for capability in string.gmatch(capabilities, '[^,]+') do
      redis.call('SADD', capabilities_key(name), capability)
    end
  else
    redis.call('HDEL', RELEASES, name)
    redis.call('DEL', capabilities_key(name))
  end
  redis.call('PUBLISH', PREFIX .. ':registry', cjson.encode({ kind = 'promoted', release = name }))
end

-- @include modules/storage/configuration/sync
