#!lua flags=allow-oom
-- Counts the tasks that a handler submits against the descendant limit of its root.
--
-- ARGV: key prefix, root, number of tasks, limit
-- Reply: 1 | 0 if the limit would be exceeded, in which case no task is counted | {"archived", root}

-- @include core/ports/archive/marks
-- @include descendants

if is_archived(ARGV[2]) then return { 'archived', ARGV[2] } end
return count_descendants(unpack(ARGV, 1, 4)) and 1 or 0
