-- Tests whether a task is in a cancelled tree (cancellation/store.ts). It declares the
-- lazy module cancel-marks.lua.

-- @include common

local has_marks = {}

-- The module, if the root has marks | nil. Costs one command per root and call.
local function marks_of(root)
  if has_marks[root] == nil then has_marks[root] = redis.call('EXISTS', KEY.cancelled(root)) == 1 end
  return has_marks[root] and lazy.cancel_marks or nil
end

-- Whether a task must not start. `task`: the result of read_task. A standalone root is not checked, because the caller
-- that marks it also ends it.
local function is_stopped(id, task)
  if not task.root and not task.in_run and not task.parent then return false end
  local root = task.root or split(id)
  local marks = marks_of(root)
  return marks ~= nil and marks.stops(root, id)
end

-- `lineage`: the ancestors of a new task, as `lineageArgument` in arguments.ts writes them.
-- -> the top of the mark that covers its parent | false
local function cancelled_above(lineage)
  if lineage == '' then return false end
  local root, detached, path = string.match(lineage, '^(%S+) (%S*) (.+)$')
  local marks = marks_of(root)
  return marks ~= nil and marks.top(marks.along(root, path, detached))
end

-- @lazy cancel-marks
