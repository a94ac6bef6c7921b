-- Stores the location of the blob store, unless one with another id is stored.
--
-- ARGV: key prefix, the location as JSON
-- Reply: the stored location as JSON
local key = ARGV[1] .. ':blob-store'
local stored = redis.call('GET', key)
if stored and cjson.decode(stored).id ~= cjson.decode(ARGV[2]).id then return stored end
redis.call('SET', key, ARGV[2])
return ARGV[2]
