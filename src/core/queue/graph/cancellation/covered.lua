#!lua flags=no-writes
-- Selects the tasks that a mark covers.
--
-- ARGV[4..]: root, then task ids
-- Reply, per covered task: {id, mark, state, its own root, hops}

-- @include core/queue/task/prelude
-- @include cancel-gate

local root = ARGV[4]
local marks = marks_of(root)
local found = {}
for i = 5, marks and #ARGV or 0 do
  local id = ARGV[i]
  local mark = marks.covering(root, id)
  -- The tasks of a run that is still being submitted are not accepted, and never will be.
  if mark and not is_open(id) then
    local task = HMGET(KEY.task(id), TASK.state, TASK.root, TASK.hops)
    if task.state then
      found[#found + 1] = { id, mark, task.state, task.root or split(id), tonumber(task.hops) or 0 }
    end
  end
end
return found
