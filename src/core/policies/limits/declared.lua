-- Adds the limits that are declared on a task's capability, and its tenant's limit, to the task's own. Part of the
-- module lazy.limits.
--
-- TASK.limit holds the result, so the rest of admission sees one list. TASK.declared records the declaration that it
-- includes, and try_start refuses a task whose record is outdated.

-- @include core/queue/task/common
-- @include capacity
-- @include lending

-- The tasks whose limits this call changed. They have spent no tokens of those, even if they resume.
local has_new_limits = {}

-- A key in both lists counts once, with the larger weight. -> the text for TASK.limit | nil
local function join_uses(own, declared)
  local uses = merge_uses({ own or '', declared or '' })
  return #uses > 0 and encode_uses(uses) or nil
end

-- Brings a task up to date with the declaration. It must hold no slot, invitation or position at a limit.
-- `unsaved`: for a task that is being submitted, the fields and values that are stored afterwards.
local function apply_declared(id, task, unsaved)
  local key, own = KEY.task(id), task.own_limit or not task.declared and task.limit or nil
  task.declared = declaration_of(task.capability, task.tenant)
  task.own_limit = task.declared and own
  task.limit = join_uses(own, task.declared and string.match(task.declared, ' (.*)'))
  task.resumes, has_new_limits[id] = nil, true
  redis.call('HDEL', key, TASK.declared, TASK.own_limit, TASK.limit, TASK.resumes)
  if task.declared then redis.call('HSET', key, TASK.declared, task.declared) end
  if task.own_limit then redis.call('HSET', key, TASK.own_limit, own) end
  if task.limit then redis.call('HSET', key, TASK.limit, task.limit) end
  for n = 1, unsaved and #unsaved or 0, 2 do
    if unsaved[n] == TASK.limit then unsaved[n + 1] = task.limit end
  end
  -- A task without a state is being submitted, and borrows when it arrives at its limits.
  if task.limit and task.parent and task.state then borrow(id, task) end
end
