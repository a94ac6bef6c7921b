-- Stores a checkpoint.
--
-- ARGV[5..]:
--   token | ''
--   namespace
--   id | '' to store only the values
--   text
--   uses: JSON list of the names of its values
--   follows: the id that must be the newest, after a '=' | ''
--   name, value, name, value, ...: the new values
-- Reply: 1 | 0: a newer attempt owns the thread, or another checkpoint is the newest

-- @include common

local token, namespace, id, text, uses, follows = unpack(ARGV, 5, 10)
if is_stale(token) then return 0 end
local name = namespace .. '\0' .. id
if follows ~= '' then
  local start = 'c' .. namespace
  local newest =
    redis.call('ZRANGE', NAMES, '(' .. start .. '\1', '[' .. start .. '\0', 'BYLEX', 'REV', 'LIMIT', 0, 1)[1]
  if newest and newest ~= 'c' .. name and newest ~= start .. '\0' .. string.sub(follows, 2) then return 0 end
end
if id ~= '' then
  redis.call('HSET', STATE, 'c' .. name, text, 'u' .. name, uses)
  redis.call('ZADD', NAMES, 0, 'c' .. name)
end
for i = 11, #ARGV, 2 do
  local value_name, value = ARGV[i], ARGV[i + 1]
  redis.call('HSETNX', STATE, 'v' .. namespace .. '\0' .. value_name, value)
end
keep(thread, retention_ms)
return 1
