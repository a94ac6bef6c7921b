-- A schedule, with its next occurrence and counters. The value is the JSON list of the fields and values of its hash.

-- @include core/schedules/schedule-common

local kind = {}

function kind.names() return redis.call('ZRANGE', KEY.schedules, 0, -1) end

function kind.read(name)
  local stored, fields, values, sorted = redis.call('HGETALL', KEY.schedule(name)), {}, {}, {}
  for i = 1, #stored, 2 do
    fields[#fields + 1], values[stored[i]] = stored[i], stored[i + 1]
  end
  -- The order of a hash changes when Redis restarts.
  table.sort(fields)
  for i, field in ipairs(fields) do
    sorted[2 * i - 1], sorted[2 * i] = field, values[field]
  end
  return #sorted > 0 and cjson.encode(sorted)
end

function kind.write(name, value)
  redis.call('DEL', KEY.schedule(name))
  if not value then return redis.call('ZREM', KEY.schedules, name) end
  redis.call('HSET', KEY.schedule(name), unpack(cjson.decode(value)))
  schedule_check(name)
end

-- @include modules/storage/configuration/sync
