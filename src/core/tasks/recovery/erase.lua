#!lua flags=allow-oom
-- Erases finished tasks of a tenant, whatever still needs them.
--
-- ARGV[4..]:
--   the maximum number of tasks to delete
--   1 with PostgreSQL | 0
--   "delete": deletes the runs of the tasks | "blank": keeps only their ids, states and times
--   their root
--   task ids
-- Reply: how many of the tasks are dealt with

-- @include core/queue/task/prelude
-- @include core/ports/archive/marks
-- @include core/queue/task/run-indexes
-- @include core/queue/timers/expiry

local how, root = ARGV[6], ARGV[7]

local function delete_run_of(id)
  local task = HMGET(KEY.task(id), TASK.state, TASK.in_run)
  if not task.state then return true end
  local name = task.in_run and split(id) or id
  local run = read_run(name)
  -- It has been replayed since the caller read it.
  if not run.finished_at and run.state ~= 'open' then return true end
  return delete_run(name, run)
end

-- What the run and the tree of a task need to know of it.
local KEPT = {
  [TASK.capability] = true,
  [TASK.priority] = true,
  [TASK.max_attempts] = true,
  [TASK.owner] = true,
  [TASK.submitted_at] = true,
  [TASK.started_at] = true,
  [TASK.finished_at] = true,
  [TASK.attempt] = true,
  [TASK.token] = true,
  [TASK.root] = true,
  [TASK.hops] = true,
  [TASK.parent] = true,
  [TASK.ancestors] = true,
  [TASK.detached] = true,
  [TASK.detached_ancestor] = true,
  [TASK.in_run] = true,
  [TASK.digest] = true,
  [TASK.traceparent] = true,
  [TASK.state] = true,
  [TASK.budgeted] = true,
}

-- The labels of a run of several tasks may also be those of its other tasks.
local function unindex(id, task)
  local run, kept = task.in_run and split(id) or id, {}
  for name in string.gmatch(redis.call('HGET', KEY.indexed, run) or '', '%S+') do
    if
      name == 'label:#tenant:{' .. (task.tenant or '') .. '}' or not task.in_run and string.find(name, '^label:[^#]')
    then
      redis.call('ZREM', PREFIX .. ':' .. name, run)
    else
      kept[#kept + 1] = name
    end
  end
  if #kept == 0 then
    redis.call('HDEL', KEY.indexed, run)
  else
    redis.call('HSET', KEY.indexed, run, table.concat(kept, ' '))
  end
  if task.in_run then redis.call('HDEL', KEY.run(run), RUN.same_tenant) end
end

local function blank(id)
  local key = KEY.task(id)
  local task = read_task(id)
  if not task.finished_at or is_archived(id) then return true end
  unindex(id, task)
  lazy.tombstones.add(id)
  local stored = redis.call('HGETALL', key)
  for i = 1, #stored, 2 do
    if not KEPT[stored[i]] then redis.call('HDEL', key, stored[i]) end
  end
  redis.call('UNLINK', KEY.once(id), KEY.history(id), KEY.handoffs(id), KEY.open(id))
  local ending = '"completed","output":null'
  if task.state ~= 'completed' then
    -- A task that was cancelled by request cannot be replayed, neither alone nor with a dependency.
    local reason = is_failure(task.state, task.reason) and 'cancelled_by_request' or task.reason
    ending = '"cancelled","reason":"' .. reason .. '"'
    redis.call('HSET', key, TASK.state, 'cancelled', TASK.reason, reason)
  end
  redis.call(
    'SET',
    KEY.outcome(id),
    '{"id":"' .. id .. '","attempt":' .. (task.attempt or 0) .. ',"status":' .. ending .. '}'
  )
  redis.call('SET', KEY.body(id), '{"id":"' .. id .. '","capability":"' .. task.capability .. '","parameters":null}')
  -- Stops a manager that has already read the tree for the archive.
  redis.call('ZADD', KEY.archiveDue, 'XX', NOW, root)
  return true
end

local erase = how == 'blank' and blank or delete_run_of
local done = 0
for i = 8, #ARGV do
  local task_id = ARGV[i]
  if is_exhausted() or not erase(task_id) then break end
  done = done + 1
end
return done
