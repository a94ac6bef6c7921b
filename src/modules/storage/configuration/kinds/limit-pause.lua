-- The pause of a limit. The value is the time in ms at which it ends.

-- @include core/queue/task/prelude

local kind = {}

function kind.names() return redis.call('SMEMBERS', KEY.limits) end

function kind.read(name)
  local ends = redis.call('HGET', KEY.limit(name), LIMIT.paused_until)
  return ends and tonumber(ends) > now and ends
end

function kind.write(name, ends)
  local key = KEY.limit(name)
  if ends and tonumber(ends) > now then
    redis.call('HSET', key, LIMIT.paused_until, ends)
    redis.call('SADD', KEY.limits, name)
    lazy.limits.check_limit_at(name, tonumber(ends))
  elseif redis.call('HDEL', key, LIMIT.paused_until) == 1 then
    lazy.limits.apply_change(name)
  end
end

-- @include modules/storage/configuration/sync
