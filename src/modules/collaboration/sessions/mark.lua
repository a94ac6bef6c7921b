-- Marks a session as untrusted.
--
-- ARGV[6]: JSON of the mark
-- Reply: 1 | 0: there is no such session

-- @include common
-- @include core/queue/task/untrusted/keep-mark

local mark = ARGV[6]
if redis.call('EXISTS', SESSION_KEY) == 0 then return 0 end
keep_mark(SESSION_KEY, SESSION.untrusted, mark)
return 1
