-- Records the last success of a capability, unless a later one is stored: processes write with different delays.
--
-- ARGV[4..]: capability, time of the success in ISO 8601, JSON of the success
-- Reply: 0

-- @include core/queue/task/common
-- @include common

local capability, at, success = unpack(ARGV, 4, 6)
local successes = KEY.successes
local stored = redis.call('HGET', successes, capability)
if not stored or cjson.decode(stored).at <= at then redis.call('HSET', successes, capability, success) end
return 0
