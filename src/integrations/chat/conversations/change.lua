#!lua flags=allow-oom
-- Changes a turn if it has the expected state.
--
-- -> the turn | false

-- @include common

local number, from, state, outcome = unpack(ARGV, 4)
local found = redis.call('HGET', STATE, 's' .. number)
if found ~= from then return found and read_turn(number) end
return write_turn(number, state, outcome)
