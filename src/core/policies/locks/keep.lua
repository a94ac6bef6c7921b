#!lua flags=allow-oom
-- Keeps the locks with which a task was submitted until the task ends.
--
-- ARGV[3..]: task, its key, token of its attempt

-- @include common
-- @include locks
-- @include attempt

local task, task_key, token = unpack(ARGV, 3, 5)
if not is_stale(task_key, token) then keep_task_locks(task) end
