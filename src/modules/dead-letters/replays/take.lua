-- Leases an unclaimed replay to a manager.
--
-- ARGV[3..]: manager, lease in ms
-- Reply: {id, all its fields} | {}

-- @include common

local runner, lease_ms = unpack(ARGV, 3, 4)
local id = redis.call('ZRANGEBYSCORE', REPLAYS, '-inf', now, 'LIMIT', 0, 1)[1]
if not id then return {} end
redis.call('ZADD', REPLAYS, now + lease_ms, id)
redis.call('HSET', replay_key(id), REPLAY.runner, runner)
return { id, redis.call('HGETALL', replay_key(id)) }
