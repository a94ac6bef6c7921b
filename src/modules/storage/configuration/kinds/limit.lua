-- The definition of a limit or pattern. The value is the JSON list of FIELDS, with false for those that are not set.

-- @include core/queue/task/prelude

local kind, FIELDS = {}, { LIMIT.concurrency, LIMIT.tokens, LIMIT.per_ms, LIMIT.burst }

function kind.names() return redis.call('SMEMBERS', KEY.limits) end

function kind.read(name)
  local values = redis.call('HMGET', KEY.limit(name), unpack(FIELDS))
  return (values[1] or values[2]) and cjson.encode(values)
end

function kind.write(name, value)
  local key, values = KEY.limit(name), value and cjson.decode(value) or {}
  -- Tokens that were spent under another rate could block all tasks for a long time.
  redis.call('HDEL', key, LIMIT.spent_until, LIMIT.spent_at, unpack(FIELDS))
  for i, field in ipairs(FIELDS) do
    if values[i] then redis.call('HSET', key, field, values[i]) end
  end
  if value then
    redis.call('SADD', KEY.limits, name)
  elseif string.sub(name, -1) == '*' then
    redis.call('SREM', KEY.limits, name)
  end
  lazy.limits.apply_change(name)
end

-- @include modules/storage/configuration/sync
