#!lua flags=no-writes
-- Reads the load and the last heartbeat of agents.
--
-- ARGV[3..], per agent: agent, instance
-- Reply, per agent: occupied slots, ms of its last heartbeat | ""

-- @include common

local answers = {}
for i = 3, #ARGV, 2 do
  local agent, instance = unpack(ARGV, i, i + 1)
  answers[#answers + 1] = load_of(instance)
  answers[#answers + 1] = redis.call('GET', KEY.beat(agent)) or ''
end
return answers
