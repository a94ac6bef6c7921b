#!lua flags=allow-oom
-- Records how many directly assigned tasks an agent accepts (free-agents.lua).
--
-- ARGV[4]: instance
-- ARGV[5..], per capability: its name, slots, slots for P0, the number of additional tasks to buffer
-- Reply: 1 | 0: the instance is no longer an agent

-- @include core/queue/task/prelude
-- @include opening

local instance = ARGV[4]
local agent = redis.call('HGET', KEY.owners, instance)
if not agent then return 0 end
for i = 5, #ARGV, 4 do
  local capability, slots, urgent, prefetch = unpack(ARGV, i, i + 3)
  local opening = { instance = instance, slots = slots, urgent = urgent, prefetch = prefetch }
  redis.call('HSET', KEY.openings(capability), agent, opening_codec.encode(opening))
end
return 1
