#!lua flags=allow-oom
-- Records how many of an agent's tasks occupy no slot because they are waiting for one, or for other tasks.
--
-- ARGV[3..]: instance, count; if negative, the number of slots that are occupied without a task

-- @include common

local instance, count = unpack(ARGV, 3, 4)
if tonumber(count) ~= 0 and redis.call('HEXISTS', KEY.owners, instance) == 1 then
  redis.call('HSET', KEY.lent, instance, count)
else
  redis.call('HDEL', KEY.lent, instance)
end
