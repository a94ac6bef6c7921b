#!lua flags=no-writes
-- Reads groups of keys whole.
--
-- ARGV[2]: the bytes after which to stop
-- ARGV[3]: JSON, the type of each key of a group
-- ARGV[4]: the number of keys at the start of a group that usually exist
-- ARGV[5]: JSON, the keys of each group
-- ARGV[6]: the bytes above which a group is replaced by false
-- Reply: JSON, for each of the first groups the values of its keys; false or nothing for a key that does not exist
local max, types, usual = tonumber(ARGV[2]), cjson.decode(ARGV[3]), tonumber(ARGV[4])
local groups_json, max_group_bytes = ARGV[5], ARGV[6]
local READ = {
  string = function(key) return redis.call('GET', key) end,
  hash = function(key) return redis.call('HGETALL', key) end,
  set = function(key) return redis.call('SMEMBERS', key) end,
  list = function(key) return redis.call('LRANGE', key, 0, -1) end,
  zset = function(key) return redis.call('ZRANGE', key, 0, -1, 'WITHSCORES') end,
}
local groups, bytes = {}, 0
for _, keys in ipairs(cjson.decode(groups_json)) do
  local values = {}
  local has_others = usual < #keys and redis.call('EXISTS', unpack(keys, usual + 1)) > 0
  for i = 1, has_others and #keys or usual do
    local value = READ[types[i]](keys[i])
    values[i] = value and (type(value) == 'string' or #value > 0) and value
  end
  local group = #values == 0 and '[]' or cjson.encode(values)
  groups[#groups + 1] = #group > tonumber(max_group_bytes) and 'false' or group
  bytes = bytes + #group
  if bytes >= max then break end
end
return '[' .. table.concat(groups, ',') .. ']'
