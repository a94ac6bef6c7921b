-- Notifies the handler of a task that its history has a new entry.
--
-- ARGV[4..]:
--   id
--   target: a suspended task resumes only if it waits for this | '': it resumes in any case
-- Reply: {the task, if it is ready now}

-- @include core/queue/task/prelude
-- @lazy suspended

local id, target = unpack(ARGV, 4, 5)
local ready = {}
lazy.suspended.wake(id, target, ready)
flush_notices()
return ready
