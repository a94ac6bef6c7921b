-- Stores a replay for a manager to run.
--
-- ARGV[3..]: id, request: JSON, actor

-- @include common

local id, request, by = unpack(ARGV, 3, 5)
redis.call('HSET', replay_key(id), REPLAY.request, request, REPLAY.by, by, REPLAY.began_at, now)
redis.call('ZADD', REPLAYS, now, id)
return 1
