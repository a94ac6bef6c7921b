#!lua flags=no-writes
-- Counts running tasks by capability.
--
-- ARGV[4..]: instances
-- Reply: capability and count of each

-- @include core/queue/tasks/redis/lua/common

local counts, reply = {}, {}
for i = 4, #ARGV do
  local instance = ARGV[i]
  for _, id in ipairs(redis.call('SMEMBERS', PREFIX .. ':held:' .. instance)) do
    local capability = redis.call('HGET', key_of('task', id), TASK.capability)
    if capability then counts[capability] = (counts[capability] or 0) + 1 end
  end
end
for capability, count in pairs(counts) do
  reply[#reply + 1] = capability
  reply[#reply + 1] = count
end
return reply
