#!lua flags=allow-oom
-- Maintains and reads the index of API keys by tenant. It lacks restored keys and those stored before 0.3, which
-- the number of keys reveals: a key is never deleted, and keeps its scope.
--
-- ARGV: the hash of all records, the index, and then "add", id | "read", tenant
-- Reply to "read": the records of the tenant's keys
local records, index, command, subject = unpack(ARGV)

local function add(id)
  local json = redis.call('HGET', records, id)
  if not json or redis.call('HSETNX', index, '#' .. id, 1) == 0 then return end
  redis.call('HINCRBY', index, '#', 1)
  local tenants = (cjson.decode(json).scope or {}).tenants or {}
  if #tenants == 1 then
    redis.call('HSET', index, tenants[1], (redis.call('HGET', index, tenants[1]) or '') .. ' ' .. id)
  end
end

if command == 'add' then return add(subject) end

if (tonumber(redis.call('HGET', index, '#')) or 0) ~= redis.call('HLEN', records) then
  redis.call('UNLINK', index)
  local all = redis.call('HGETALL', records)
  for i = 1, #all, 2 do
    add(all[i])
  end
end
local found = {}
for id in string.gmatch(redis.call('HGET', index, subject) or '', '%S+') do
  found[#found + 1] = redis.call('HGET', records, id) or nil
end
return found
