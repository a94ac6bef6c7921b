-- The keys of the backlog index, and the group in which a task belongs. groups.ts describes the index.

-- @include core/queue/task/common

local function kind_of_wait(task)
  local state = task.state
  if state == 'ready' then return task.withheld_by and 'withheld' or 'ready' end
  if state == 'limited' then return 'limited' end
  if state == 'scheduled' or state == 'retrying' then return 'delayed' end
  if state == 'blocked' then return task.approval and 'blocked' or task.order_key and 'ordered' or nil end
end

-- `task`: the result of read_task. -> the name of its group | nil: it does not wait
local function group_of(task)
  local kind = kind_of_wait(task)
  -- A task that is being submitted may have a state before its other fields.
  if not kind or not task.capability then return nil end
  local release = task.release or kind == 'ready' and task.listed_in and chosen_release(task.listed_in)
  local route = encode_route(task.capability, task.requires, release, task.version, task.rejected_by, task.assigned_to)
  return encode_group(route, task.priority, kind)
end
