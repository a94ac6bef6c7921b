#!lua flags=allow-oom
-- Records how many directly assigned tasks an agent accepts (free-agents.lua).
--
-- ARGV[4..]: agent, instance, the index of its level of defaults
-- ARGV[7..], per capability: its name, slots, slots for P0, the number of additional tasks to buffer
-- Reply: 1 | 0: the instance is no longer an agent

-- @include prelude

local agent, instance, level = unpack(ARGV, 4, 6)
-- The level is a count of leading zeros, because the scripts of release 0.2 fail on an entry with a further field.
local zeros = string.rep('0', tonumber(level))
if redis.call('HEXISTS', PREFIX .. ':owners', instance) == 0 then return 0 end
for i = 7, #ARGV, 4 do
  local capability, slots, urgent, prefetch = unpack(ARGV, i, i + 3)
  -- Earlier versions would assign tasks without applying the limits that the agent declares.
  if redis.call('HEXISTS', PREFIX .. ':turns:declared:' .. capability, agent) == 0 then
    redis.call(
      'HSET',
      PREFIX .. ':openings:' .. capability,
      agent,
      zeros .. slots .. ' ' .. urgent .. ' ' .. instance .. (prefetch == '0' and '' or ' ' .. prefetch)
    )
  end
end
return 1
