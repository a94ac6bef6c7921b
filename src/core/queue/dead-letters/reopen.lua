-- Takes back the death of a task, and the ends of the dependents that failed with it.

-- @include core/queue/task/common
-- @include core/queue/graph/cancellation/cancel-gate
-- @lazy core/queue/timers/tombstones

-- Expired and erased work is deleted incrementally, so data that the task needs may be gone.
local function is_half_deleted(id, task)
  return task.in_run and redis.call('HGET', KEY.run((split(id))), RUN.half_deleted) or lazy.tombstones.is_erased(id)
end

-- The conditions that a replay, a skip and a completion share. -> the reply if the dead task cannot be reopened | nil
local function refusal_to_reopen(id, task)
  local run = split(id)
  local key_of_run = task.in_run and redis.call('HGET', KEY.run(run), RUN.unique)
  local holder = key_of_run and redis.call('HGET', KEY.uniques, key_of_run)
  if holder and holder ~= run then return { 'deduplicated', holder, 'run' } end
  if lazy.grace.lasts(id, task) then return { 'stopping' } end
end

-- Reverts the changes that ending a task made to its record and its run, and exempts it from earlier cancellations.
local function reopen(ended, in_run, deadline, root)
  local run = split(ended)
  local run_key = KEY.run(run)
  root = root or run
  local marks = marks_of(root)
  if marks then marks.exempt(root, ended) end
  local ended_key = KEY.task(ended)
  redis.call('UNLINK', KEY.outcome(ended))
  redis.call('HDEL', ended_key, TASK.reason, TASK.finished_at, TASK.error)
  policies.leaving(ended, nil, 'ended')
  redis.call('ZREM', KEY.releasing, ended)
  if deadline then
    -- An expired deadline is removed, because it would end the task again immediately.
    if tonumber(deadline) > now then
      redis.call('ZADD', KEY.deadlines, deadline, ended)
    else
      redis.call('HDEL', ended_key, TASK.deadline_at)
    end
  end
  if in_run then
    redis.call('HINCRBY', run_key, RUN.done, -1)
    redis.call('HINCRBY', run_key, RUN.failed, -1)
    redis.call('HDEL', run_key, RUN.letters_checked)
    mark_run_running(run)
  else
    redis.call('ZREM', KEY.retention, ended)
  end
end

-- Revives up to `budget` dependents that ended because of `parent`, and returns them to its list of dependents. A task
-- with several failed dependencies is revived once all of them are redriven. Tasks whose dependents also ended are
-- queued in `reviving`. -> the remaining budget
local function revive(parent, budget)
  local run = split(parent)
  local fallen, dependents, reviving = KEY.fallen(parent), KEY.dependents(parent), KEY.reviving(run)
  while budget > 0 do
    local entries = redis.call('LPOP', fallen, math.min(budget, 200))
    if not entries then break end
    budget = budget - #entries
    redis.call('RPUSH', dependents, unpack(entries))
    for _, entry in ipairs(entries) do
      local _, name = decode_edge(entry)
      local child_id = join(run, name)
      local child_key = KEY.task(child_id)
      local child = HMGET(child_key, TASK.state, TASK.reason, TASK.deadline_at, TASK.order_key, TASK.root)
      -- A dependent that died for an unrelated reason stays dead until it is redriven itself.
      if
        can_reopen(child.state, child.reason)
        and redis.call('HINCRBY', child_key, TASK.failed_dependencies, -1) == 0
        and ended_by_dependency(child.state, child.reason)
      then
        reopen(child_id, true, child.deadline_at, child.root)
        store_waiting(child_id, 'blocked')
        -- Its expiration begins again when its dependencies have ended.
        redis.call('HDEL', child_key, TASK.failed_dependencies, TASK.start_by)
        if child.order_key then lazy.order.rejoin(child_id) end
        if redis.call('EXISTS', KEY.fallen(child_id)) == 1 then redis.call('RPUSH', reviving, name) end
      end
    end
  end
  return budget
end

-- Reopens a dead task and settles its dead letter. The caller must then give it a state. `task`: the result of read_task.
-- `keeps_grace`: its grace period continues, because the task will not run again.
-- -> false: the task is still dead, and another call must revive more of its dependents
local function reopen_dead(id, task, keeps_grace)
  local run = split(id)
  local reviving = KEY.reviving(run)
  local budget = revive(id, BUDGET)
  while budget > 0 do
    local name = redis.call('LINDEX', reviving, 0)
    if not name then break end
    local revived = join(run, name)
    -- If it has ended again in the meantime, its dependents are left unchanged.
    local waits = redis.call('HGET', KEY.task(revived), TASK.state) == 'blocked'
    budget = waits and revive(revived, budget) or budget - 1
    if not waits or redis.call('EXISTS', KEY.fallen(revived)) == 0 then redis.call('LPOP', reviving) end
  end
  -- The task is reopened only after all dependents are revived, because it could otherwise finish first. If the caller
  -- dies before the next call, they would wait forever, so a manager ends them again after this time.
  local ABANDONED_MS = 60000
  if redis.call('EXISTS', KEY.fallen(id)) == 1 or redis.call('EXISTS', reviving) == 1 then
    if redis.call('EXISTS', KEY.dependents(id)) == 1 then redis.call('ZADD', KEY.releasing, now + ABANDONED_MS, id) end
    return false
  end
  if not keeps_grace then lazy.grace.finish(id, task.order_key) end
  local outcome = redis.call('GET', KEY.outcome(id)) or '{}'
  append_to_history(id, '{"at":' .. task.finished_at .. ',"act":"died","outcome":' .. outcome .. '}')
  if task.in_run then redis.call('HINCRBY', KEY.run(run), RUN.repairs, 1) end
  reopen(id, task.in_run, task.deadline_at, task.root)
  redis.call('ZREM', KEY.burying, id)
  -- In the same script. Otherwise a caller killed now would leave a dead letter that could be redriven again.
  redis.call('ZADD', KEY.redriven, 'NX', now, id .. ':' .. (task.deaths or 0) .. '@' .. task.finished_at)
  return true
end
