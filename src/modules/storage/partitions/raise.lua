-- Records the number of partitions that new runs may use. The number never decreases.
--
-- ARGV[4]: the number
-- Reply: 1

-- @include core/queue/task/common

local used = tonumber(ARGV[4])
local epoch = KEY.epoch
if used > tonumber(redis.call('HGET', epoch, EPOCH.partitions) or 1) then
  redis.call('HSET', epoch, EPOCH.partitions, used)
end
return 1
