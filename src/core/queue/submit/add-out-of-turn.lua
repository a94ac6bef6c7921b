#!lua flags=allow-oom
-- Records that an agent has deferred a published task until a manager stores it.
--
-- ARGV[4..]: id, for how many ms the entry counts
-- Reply: 0

-- @include core/queue/task/prelude

local id, counts_ms = ARGV[4], tonumber(ARGV[5])
redis.call('ZADD', KEY.outOfTurn, NOW, id)
redis.call('ZREMRANGEBYSCORE', KEY.outOfTurn, '-inf', digits(now - counts_ms))
redis.call('PEXPIRE', KEY.outOfTurn, digits(counts_ms))
return 0
