-- Tests whether a task is in a cancelled tree (cancellation/store.ts). It declares the
-- lazy module cancel-marks.lua.

-- @include core/queue/task/common

local has_marks = {}

-- The module, if the root has marks | nil. Costs one command per root and call.
local function marks_of(root)
  if has_marks[root] == nil then has_marks[root] = redis.call('EXISTS', KEY.cancelled(root)) == 1 end
  return has_marks[root] and lazy.cancel_marks or nil
end

-- Whether a task must not start. `task`: the result of read_task. A standalone root is checked only if it was replaced,
-- because any other caller that marks it also ends it.
local function is_stopped(id, task)
  if not task.root and not task.in_run and not task.parent and not task.replaced_by then return false end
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

-- The requester in the mark of a task that has missed its deadline. Equals BY_DEADLINE in cancellation/rules.ts.
local BY_DEADLINE = 'its deadline'

-- Precedes the id of the successor in the mark of replaced work. Equals BY_REPLACEMENT in cancellation/rules.ts.
local BY_REPLACEMENT = 'its replacement '

local function requester_of(mark) return mark and string.match(mark, '^%d+ %d+ %S+ (.*)$') end
local function is_replacement(requester) return requester and string.find(requester, '^' .. BY_REPLACEMENT) ~= nil end

-- -> the mark that covers a task | false or nil
local function mark_over(id, task)
  local root = task.root or split(id)
  local marks = marks_of(root)
  return marks and marks.covering(root, id)
end

local function is_replaced(id, task) return is_replacement(requester_of(mark_over(id, task))) end

-- A deadline is a failure, which may be repaired. -> who has cancelled the tree or run of a task | false or nil
local function canceller_of(id, task)
  local requester = requester_of(mark_over(id, task))
  if requester ~= BY_DEADLINE then return requester end
  return requester_of(lazy.cancel_marks.of_run(task.root or split(id), id))
end

-- Adds a cancelled tree to those for which the tasks of `digest` wait (cancellation/replacement.ts).
local function await_stop(digest, top, root)
  redis.call('HSET', KEY.replaced(digest), top, root)
  redis.call('HSET', KEY.replacing, digest, redis.call('HGET', KEY.replacing, digest) or '')
end

-- Cancels what a task has started. Call it in the script that ends the task, so that no descendant starts in between.
-- `task`: the result of read_task. -> its root and the mark | nothing, if it can have no children
local function cancel_descendants(id, task, requester)
  -- A task that was stored again from a backup or a dead letter counts its attempts from 0.
  local has_run = next_attempt(task) > 1 or task.defaults or task.deaths
  if not has_run and not task.expects_children then return end
  local root = task.root or split(id)
  has_marks[root] = true
  return root, lazy.cancel_marks.add(root, id, 0, requester)
end

-- @lazy cancel-marks
