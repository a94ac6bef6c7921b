-- Stores the location of the blob store, unless the stored one is another, or is newer.
--
-- ARGV: key prefix, the location as JSON, the id of a location that it may replace | ''
-- Reply: the stored location as JSON
local key, location, replaces = KEY.blobLocation, ARGV[2], ARGV[3]
local stored = redis.call('GET', key)
if stored then
  local old, new = cjson.decode(stored), cjson.decode(location)
  if old.id ~= new.id and old.id ~= replaces then return stored end
  if old.id == new.id and (old.generation or 0) > (new.generation or 0) then return stored end
end
redis.call('SET', key, location)
return location
