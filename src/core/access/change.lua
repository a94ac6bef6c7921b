-- Replaces the record of an API key or a tenant, unless it has changed since it was read.
--
-- ARGV[1..]:
--   keys: the hash of all records
--   id
--   read: the record as it was read | '' if there was none
--   new: the record | '' to delete it
-- Reply: 1 | 0: it has changed
local keys, id, read, new = unpack(ARGV)
local stored = redis.call('HGET', keys, id) or ''
if stored ~= read then return 0 end
if new == '' then
  redis.call('HDEL', keys, id)
else
  redis.call('HSET', keys, id, new)
end
return 1
