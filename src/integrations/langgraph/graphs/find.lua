#!lua flags=no-writes
-- Finds a checkpoint with its values and pending writes.
--
-- ARGV[5..]: namespace, id | '' for the newest
-- Reply: nil | {id, text, {name of a value, ...}, {value | nil, ...}, {name of a write, ...}, {text, ...}}

-- @include common

local namespace, id = ARGV[5], ARGV[6]
local function names_from(start, limit)
  return redis.call('ZRANGE', NAMES, '(' .. start .. '\1', '[' .. start .. '\0', 'BYLEX', 'REV', 'LIMIT', 0, limit)
end
-- HMGET takes its fields from the Lua stack, whose size is limited.
local function values_of(fields)
  local values = {}
  for first = 1, #fields, 1000 do
    local last = math.min(first + 999, #fields)
    for _, value in ipairs(redis.call('HMGET', STATE, unpack(fields, first, last))) do
      values[#values + 1] = value
    end
  end
  return values
end

if id == '' then
  local newest = names_from('c' .. namespace, 1)[1]
  if not newest then return nil end
  id = string.sub(newest, #namespace + 3)
end
local name = namespace .. '\0' .. id
local text = redis.call('HGET', STATE, 'c' .. name)
if not text then return nil end
local uses = cjson.decode(redis.call('HGET', STATE, 'u' .. name))
local fields = {}
for i, use in ipairs(uses) do
  fields[i] = 'v' .. namespace .. '\0' .. use
end
local writes = names_from('w' .. name, -1)
return { id, text, uses, values_of(fields), writes, values_of(writes) }
