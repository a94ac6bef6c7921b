-- The pause of a capability. The value is the JSON of its reason, actor and start.

-- @include core/queue/task/common

local kind, PAUSED, PAUSES = {}, KEY.paused, KEY.pauses

function kind.names() return redis.call('SMEMBERS', PAUSED) end

function kind.read(name)
  return redis.call('SISMEMBER', PAUSED, name) == 1 and (redis.call('HGET', PAUSES, name) or '{}')
end

function kind.write(name, value)
  -- First, so that nothing has changed if the caller's Redis user may not write this hash.
  if value then
    redis.call('HSET', PAUSES, name, value)
  else
    redis.call('HDEL', PAUSES, name)
  end
  redis.call(value and 'SADD' or 'SREM', PAUSED, name)
  redis.call('ZADD', KEY.gates, 'XX', NOW, 'paused:' .. name)
  redis.call(
    'PUBLISH',
    KEY.registryChannel,
    cjson.encode({ kind = value and 'paused' or 'resumed', capability = name })
  )
end

-- @include modules/storage/configuration/sync
