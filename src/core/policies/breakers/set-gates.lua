#!lua flags=allow-oom
-- Replaces the pauses and breakers of a partition with a copy of those of partition 0. A gate that changes becomes due.
--
-- ARGV[4..]: the number of paused capabilities; their names; then, per breaker that is not closed: name, state JSON
-- Reply: 0

-- @include core/queue/task/prelude

local function changed(gate) redis.call('ZADD', KEY.gates, 'XX', NOW, gate) end

local paused, open = {}, {}
local first_breaker = 5 + ARGV[4]
for i = 5, first_breaker - 1 do
  local capability = ARGV[i]
  paused[capability] = true
  if redis.call('SADD', KEY.paused, capability) == 1 then changed('paused:' .. capability) end
end
for i = first_breaker, #ARGV, 2 do
  local name, json = ARGV[i], ARGV[i + 1]
  open[name] = true
  if redis.call('SADD', KEY.openBreakers, name) == 1 or redis.call('HGET', KEY.breakers, name) ~= json then
    redis.call('HSET', KEY.breakers, name, json)
    changed(name)
  end
end
for _, capability in ipairs(redis.call('SMEMBERS', KEY.paused)) do
  if not paused[capability] then
    redis.call('SREM', KEY.paused, capability)
    changed('paused:' .. capability)
  end
end
for _, name in ipairs(redis.call('SMEMBERS', KEY.openBreakers)) do
  if not open[name] then
    redis.call('SREM', KEY.openBreakers, name)
    redis.call('HDEL', KEY.breakers, name)
    changed(name)
  end
end
return 0
