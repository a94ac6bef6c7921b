-- Records a task of an outside caller, unless it is new and the caller has too many.
--
-- ARGV: prefix of all keys, caller, task id, ms since 1970, max
-- Reply: 1 | 0: too many
local prefix, caller, id, at, max = unpack(ARGV)
local tasks = prefix .. ':guest:' .. caller
if not redis.call('ZSCORE', tasks, id) and redis.call('ZCARD', tasks) >= tonumber(max) then return 0 end
redis.call('ZADD', tasks, at, id)
redis.call('PEXPIRE', tasks, 2592000000)
return 1
