-- Finds out whether a task or its run was erased.
--
-- ARGV[4]: the id of the task or run
-- Reply: 1 | 0

-- @include core/queue/task/prelude
-- @lazy core/queue/timers/tombstones

local id = ARGV[4]
return lazy.tombstones.is_erased(id) and 1 or 0
