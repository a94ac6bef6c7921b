#!lua flags=no-writes
-- Reads the current record of an agent.
--
-- ARGV[3..]: agent, an instance whose record to read instead if it is registered | ''
-- Reply: JSON of its record | nil

-- @include common

local named, instance = unpack(ARGV, 3, 4)
local agent = instance ~= '' and redis.call('HGET', KEY.owners, instance) or named
local stored = redis.call('HGET', KEY.agents, agent)
if not stored then return false end
local record = cjson.decode(stored)
return full_record(agent, record.instance, record.capacity, string.sub(stored, 2))
