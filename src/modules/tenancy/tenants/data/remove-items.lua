#!lua flags=allow-oom
-- Removes items from a list. Redis users may not call LREM.
--
-- ARGV[2..]: the key of the list, then the items
local key, removed = ARGV[2], {}
for i = 3, #ARGV do
  local unwanted = ARGV[i]
  removed[unwanted] = true
end
local items = redis.call('LRANGE', key, 0, -1)
-- Appending and then trimming keeps the key's expiry.
for _, item in ipairs(items) do
  if not removed[item] then redis.call('RPUSH', key, item) end
end
redis.call('LTRIM', key, #items, -1)
