-- A kind that is one hash from names to values.
local kind = {}

function kind.names()
  local stored, names = redis.call('HGETALL', ARGV[4]), {}
  for i = 1, #stored, 2 do
    names[#names + 1] = stored[i]
  end
  return names
end

function kind.read(name) return redis.call('HGET', ARGV[4], name) end

function kind.write(name, value)
  if value then
    redis.call('HSET', ARGV[4], name, value)
  else
    redis.call('HDEL', ARGV[4], name)
  end
end

-- @include modules/storage/configuration/sync
