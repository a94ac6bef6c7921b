-- Gives the approval of an action to the first user that asks for it.
--
-- ARGV[6..]: number, user
-- Reply: 1 if this user has it | 0

-- @include common

local number, user = unpack(ARGV, 6, 7)
if redis.call('HEXISTS', ACTIONS, number) == 0 then return 0 end
redis.call('HSETNX', ACTIONS, 'x' .. number, user)
return redis.call('HGET', ACTIONS, 'x' .. number) == user and 1 or 0
