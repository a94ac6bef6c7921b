#!lua flags=no-writes
-- Finds a cap that would refuse new tasks.
--
-- ARGV[4]: JSON of their distinct [capability] or [capability, tenant]
-- Reply: {"refused", "backlog", name, maximum} | 0

-- @include core/queue/task/common
-- @lazy caps

local subjects = ARGV[4]
return lazy.caps.refusal_of_any(subjects) or 0
