-- A kind that is one hash from names to values.
local hash_key = ARGV[4]
local kind = {}

function kind.names()
  local stored, names = redis.call('HGETALL', hash_key), {}
  for i = 1, #stored, 2 do
    names[#names + 1] = stored[i]
  end
  return names
end

function kind.read(name) return redis.call('HGET', hash_key, name) end

function kind.write(name, value)
  if value then
    redis.call('HSET', hash_key, name, value)
  else
    redis.call('HDEL', hash_key, name)
  end
end

-- @include modules/storage/configuration/sync
