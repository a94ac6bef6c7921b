-- A release. The value is the members of its set of capabilities, separated by commas, then a space and its record.

-- @include core/queue/task/common

local kind, RELEASES = {}, KEY.releases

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
  local capabilities = redis.call('SMEMBERS', KEY.releaseCapabilities(name))
  table.sort(capabilities)
  return table.concat(capabilities, ',') .. ' ' .. record
end

function kind.write(name, value)
  if value then
    local capabilities, record = string.match(value, '^(%S*) (.*)$')
    redis.call('HSET', RELEASES, name, record)
    for capability in string.gmatch(capabilities, '[^,]+') do
      redis.call('SADD', KEY.releaseCapabilities(name), capability)
    end
  else
    redis.call('HDEL', RELEASES, name)
    redis.call('DEL', KEY.releaseCapabilities(name))
  end
  redis.call('PUBLISH', KEY.registryChannel, cjson.encode({ kind = 'promoted', release = name }))
end

-- @include modules/storage/configuration/sync
