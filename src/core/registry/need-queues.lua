-- Records that the queues of capabilities are needed, unless a manager is currently deleting them.
--
-- ARGV[3]: maximum number of capabilities that may have queues | ''
-- ARGV[4..]: capabilities
-- Reply, per capability whose queues must not be declared: its name, 'removing' | 'too_many'

-- @include common

local max = tonumber(ARGV[3])
local refused = {}
for i = 4, #ARGV do
  local capability = ARGV[i]
  local needed_at = redis.call('ZSCORE', KEY.queues, capability)
  if needed_at and -tonumber(needed_at) > now then
    refused[#refused + 1] = capability
    refused[#refused + 1] = 'removing'
  -- The set also has one inbox per agent.
  elseif not needed_at and max and redis.call('ZCARD', KEY.queues) >= max + redis.call('HLEN', KEY.agents) then
    refused[#refused + 1] = capability
    refused[#refused + 1] = 'too_many'
  else
    redis.call('ZADD', KEY.queues, 'GT', now, capability)
  end
end
return refused
