-- Adds the tasks stored before 0.7 to `approvals` and, if they are limited or blocked, to the backlog, and
-- indexes their outcomes. Finds the tasks that are missing from another index of runs, and the budgets still in use.
--
-- ARGV[4..]: task ids
-- Reply: the number of tasks added to `approvals`, {ids of the tasks that are missing from another index},
--   {the root of each unfinished task with a budget}

-- @include core/queue/task/prelude
-- @include core/queue/task/run-indexes

local added, unindexed, budgeted = 0, {}, {}
for i = 4, #ARGV do
  local id = ARGV[i]
  local task = HMGET(
    KEY.task(id),
    TASK.state,
    TASK.reason,
    TASK.approval,
    TASK.submitted_at,
    TASK.started_at,
    TASK.root,
    TASK.labels,
    TASK.tenant,
    TASK.in_run,
    TASK.capability,
    TASK.budgeted,
    TASK.finished_at
  )
  if task.budgeted and not task.finished_at then budgeted[#budgeted + 1] = task.root or (split(id)) end
  if is_unindexed(id, task) then unindexed[#unindexed + 1] = id end
  local has_outcome = task.state == 'dead' or task.approval
  if has_outcome and not ended_by_dependency(task.state, task.reason) then
    index_outcome(id, task, task.state == 'dead')
  end
  local open, since = KEY.open(id), nil
  if task.state == 'blocked' then
    if redis.call('SISMEMBER', open, '#approval') == 1 then
      if not task.approval then redis.call('HSET', KEY.task(id), TASK.approval, 0) end
      if redis.call('SCARD', open) == 1 then since = task.submitted_at end
    end
  elseif task.state == 'suspended' then
    for _, target in ipairs(redis.call('SMEMBERS', open)) do
      if decode_target(target) == 'approval' then since = task.started_at end
    end
  end
  if task.state == 'limited' or task.state == 'blocked' then lazy.backlog.update(id) end
  if since then
    if task.approval and tonumber(task.approval) > 0 then since = task.approval end
    if not redis.call('ZSCORE', KEY.approvals, encode_approval(id, since)) then
      ask_for_approval(id, since)
      added = added + 1
    end
  end
end
return { added, unindexed, budgeted }
