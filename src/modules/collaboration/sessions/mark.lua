-- Marks a session as untrusted. It keeps its first mark.
--
-- ARGV[6]: JSON of the mark
-- Reply: 1 | 0: there is no such session

-- @include common

local mark = ARGV[6]
if redis.call('EXISTS', SESSION_KEY) == 0 then return 0 end
redis.call('HSETNX', SESSION_KEY, SESSION.untrusted, mark)
return 1
