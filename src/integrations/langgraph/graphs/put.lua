-- Stores a checkpoint.
--
-- ARGV[5..]:
--   token | ''
--   namespace
--   id | '' to store only the values
--   text
--   uses: JSON list of the names of its values
--   name, value, name, value, ...: the new values
-- Reply: 1 | 0: a newer attempt owns the thread

-- @include common

local token, namespace, id, text, uses = unpack(ARGV, 5, 9)
if is_stale(token) then return 0 end
local name = namespace .. '\0' .. id
if id ~= '' then
  redis.call('HSET', STATE, 'c' .. name, text, 'u' .. name, uses)
  redis.call('ZADD', NAMES, 0, 'c' .. name)
end
for i = 10, #ARGV, 2 do
  local value_name, value = ARGV[i], ARGV[i + 1]
  redis.call('HSETNX', STATE, 'v' .. namespace .. '\0' .. value_name, value)
end
keep(thread, retention_ms)
return 1
