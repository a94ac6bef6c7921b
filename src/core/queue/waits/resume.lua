-- Resumes the tasks suspended on a finished target other than a task.
--
-- ARGV[4]: the target, such as '#vote:<id>'
-- Reply: {tasks that are now ready}

-- @include core/queue/task/prelude
-- @lazy suspended

local target = ARGV[4]
awaited_ends[1] = target
local ready = {}
resume_waiters(ready)
flush_notices()
return ready
