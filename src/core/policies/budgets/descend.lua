#!lua flags=allow-oom
-- Counts the tasks that a handler submits against the descendant limit of its root.
--
-- ARGV: key prefix, root, number of tasks, limit
-- Reply: 1 | 0 if the limit would be exceeded, in which case no task is counted | {"archived", root}

-- @include core/ports/archive/marks
-- @include descendants

local root, count, limit = unpack(ARGV, 2, 4)
if is_archived(root) then return { 'archived', root } end
return count_descendants(root, count, limit) and 1 or 0
