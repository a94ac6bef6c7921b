#!lua flags=allow-oom
-- Replaces the pauses and breakers of a partition with a copy of those of partition 0. A gate that changes becomes due.
--
-- ARGV[4..]: the number of paused capabilities; their names; then, per breaker that is not closed: name, state JSON
-- Reply: 0

-- @include core/queue/tasks/redis/lua/prelude

local PAUSED, OPEN, BREAKERS = PREFIX .. ':paused', PREFIX .. ':open-breakers', PREFIX .. ':breakers'
local function changed(gate) redis.call('ZADD', PREFIX .. ':waiters:#gates', 'XX', NOW, gate) end

local paused, open = {}, {}
local first_breaker = 5 + ARGV[4]
for i = 5, first_breaker - 1 do
  local capability = ARGV[i]
  paused[capability] = true
  if redis.call('SADD', PAUSED, capability) == 1 then changed('paused:' .. capability) end
end
for i = first_breaker, #ARGV, 2 do
  local name, json = ARGV[i], ARGV[i + 1]
  open[name] = true
  if redis.call('SADD', OPEN, name) == 1 or redis.call('HGET', BREAKERS, name) ~= json then
    redis.call('HSET', BREAKERS, name, json)
    changed(name)
  end
end
for _, capability in ipairs(redis.call('SMEMBERS', PAUSED)) do
  if not paused[capability] then
    redis.call('SREM', PAUSED, capability)
    changed('paused:' .. capability)
  end
end
for _, name in ipairs(redis.call('SMEMBERS', OPEN)) do
  if not open[name] then
    redis.call('SREM', OPEN, name)
    redis.call('HDEL', BREAKERS, name)
    changed(name)
  end
end
return 0
