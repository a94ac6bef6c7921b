-- Sets an agent's draining flag or health status.
--
-- ARGV[3..]: agent, "draining", 1 | 0, the only instance that it may concern | ''; or agent, "health", its health status
-- Reply: 1 | 0 if there is no such agent

-- @include common

local agent, what, value, only = unpack(ARGV, 3, 6)
local json = redis.call('HGET', KEY.agents, agent)
if not json or (only or '') ~= '' and cjson.decode(json).instance ~= only then return 0 end
if what == 'draining' then
  redis.call(value == '1' and 'SADD' or 'SREM', KEY.draining, agent)
  announce('{"kind":"draining","agent_id":"' .. agent .. '","draining":' .. (value == '1' and 'true' or 'false') .. '}')
else
  redis.call('HSET', KEY.health, agent, value)
  announce_changed(agent, json)
end
return 1
