-- Marks a running task as untrusted.
--
-- ARGV[4..]: id, token, mark: JSON
-- Reply: 1 | 0: the token is stale

-- @include core/queue/task/prelude
-- @lazy untrusted

local id, token, mark = unpack(ARGV, 4, 6)
local task = HMGET(KEY.task(id), TASK.state, TASK.token, TASK.resident)
if not accepts_token(task, token) then return 0 end
lazy.untrusted.set(id, mark)
return 1
