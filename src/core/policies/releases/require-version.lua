-- Records the version of the code that a running workflow needs.
--
-- ARGV[4..]: id, token, version
-- Reply: 1 | 0: the token is stale

-- @include core/queue/task/prelude

local id, token, version = unpack(ARGV, 4, 6)
local task = HMGET(KEY.task(id), TASK.state, TASK.token)
if task.state ~= 'running' or task.token ~= token then return 0 end
redis.call('HSET', KEY.task(id), TASK.version, version)
return 1
