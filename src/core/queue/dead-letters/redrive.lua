-- Makes a dead task ready again under the same id, resets its failed attempts, and revives the dependents that ended
-- because of it. Each death can be redriven once. The task must meet the conditions that accept.lua sets for a new one.
--
-- ARGV[4..]:
--   id
--   death: the death to redrive, starting at 1 | '' the last
--   body: a new body | '' unchanged
--   capability: a new capability | '' unchanged
--   agent: the only agent that may run it | '' unchanged | '-' any
--   unique, span: as in accept.lua | '' the key in its record, if any
--   needs_approval: 1 if it must be approved before it starts | ''
--   premises: JSON, see Premise in store-types.ts
-- Reply:
--   {"redriven", {the task, if it is now ready}}
--   {"more"}: call again, because some dependents are not revived yet
--   {"superseded", state, deaths}: `death` is not the last death, or the task is no longer dead
--   {"retired", workflow}: that workflow has retried its step
--   {"changed"}: a premise no longer holds
--   {"fell"}: it ended because of a dependency, which must be redriven instead
--   {"deduplicated", id of the task or run that holds the unique key}
--   {"order_full"}: its order key has too many unfinished tasks
--   {"stopping"}: it is in its grace period
--   {"not_dead", state}
--   {"archived", id}
--   {"unknown"}

-- @include core/queue/task/prelude
-- @include core/ports/archive/marks
-- @include core/queue/graph/cancellation/cancel-gate

local id, death, body, capability, agent, unique, span, needs_approval, premises = unpack(ARGV, 4, 12)
if is_archived(id) then return { 'archived', id } end
local key = KEY.task(id)
local task = read_task(id)
if not task.state then return { 'unknown' } end
local deaths = tonumber(task.deaths) or 0
if death ~= '' and (deaths ~= tonumber(death) or task.state ~= 'dead') then
  return { 'superseded', task.state, deaths }
end
if task.state ~= 'dead' then return { 'not_dead', task.state } end
if task.retired_by then return { 'retired', task.retired_by } end
if ended_by_dependency(task.state, task.reason) or (tonumber(task.failed_dependencies) or 0) > 0 then
  return { 'fell' }
end

local function holds(premise)
  local above = HMGET(KEY.task(premise.id), TASK.state, TASK.attempt, TASK.retired_by)
  if not above.state then return true end
  for name, value in pairs(premise.values) do
    if (redis.call('HGET', KEY.once(premise.id), name) or '') ~= value then return false end
  end
  return (tonumber(above.attempt) or 0) == premise.attempt and (premise.isRetired or not above.retired_by)
end
for _, premise in ipairs(cjson.decode(premises)) do
  if not holds(premise) then return { 'changed' } end
end

local run = split(id)
local run_key = KEY.run(run)
-- An expired run is deleted incrementally, so data that the task needs may be gone.
if task.in_run and redis.call('HGET', run_key, RUN.half_deleted) then return { 'not_dead', 'expired' } end

-- A debounce key only merges inputs, and a replayed task takes part in no merge.
if unique == '' and task.unique and not task.body_tail then
  span, unique = decode_unique(task.unique)
end
local holder = unique ~= '' and redis.call('HGET', KEY.uniques, unique)
if holder and holder ~= id then
  local ends = redis.call('ZSCORE', KEY.windows, unique)
  if not ends or tonumber(ends) > now then return { 'deduplicated', holder } end
end
local key_of_run = task.in_run and redis.call('HGET', run_key, RUN.unique)
local holding_run = key_of_run and redis.call('HGET', KEY.uniques, key_of_run)
if holding_run and holding_run ~= run then return { 'deduplicated', holding_run } end
if task.order_key and not lazy.order.has_room(task.order_key, 1) then return { 'order_full' } end
if lazy.grace.lasts(id, task) then return { 'stopping' } end

-- Reverts the changes that ending a task made to its record and its run, and exempts it from earlier cancellations.
local function reopen(ended, in_run, deadline, root)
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

-- Revives the dependents that ended because of `parent`, and returns them to its list of dependents. A task with
-- several failed dependencies is revived once all of them are redriven. Tasks whose dependents also ended are queued in
-- `reviving`.
local reviving = KEY.reviving(run)
local budget = BUDGET
local function revive(parent)
  local fallen, dependents = KEY.fallen(parent), KEY.dependents(parent)
  while budget > 0 do
    local entries = redis.call('LPOP', fallen, math.min(budget, 200))
    if not entries then return end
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
        redis.call('HDEL', child_key, TASK.failed_dependencies)
        if child.order_key then lazy.order.rejoin(child_id) end
        if redis.call('EXISTS', KEY.fallen(child_id)) == 1 then redis.call('RPUSH', reviving, name) end
      end
    end
  end
end
revive(id)
while budget > 0 do
  local name = redis.call('LINDEX', reviving, 0)
  if not name then break end
  local revived = join(run, name)
  -- If it has ended again in the meantime, its dependents are left unchanged.
  local waits = redis.call('HGET', KEY.task(revived), TASK.state) == 'blocked'
  if waits then
    revive(revived)
  else
    budget = budget - 1
  end
  if not waits or redis.call('EXISTS', KEY.fallen(revived)) == 0 then redis.call('LPOP', reviving) end
end
-- The task becomes ready only after all dependents are revived, because it could otherwise finish first. If the caller
-- dies before the next call, they would wait forever, so a manager ends them again after this time.
local ABANDONED_MS = 60000
if redis.call('EXISTS', KEY.fallen(id)) == 1 or redis.call('EXISTS', reviving) == 1 then
  if redis.call('EXISTS', KEY.dependents(id)) == 1 then redis.call('ZADD', KEY.releasing, now + ABANDONED_MS, id) end
  return { 'more' }
end

lazy.grace.finish(id, task.order_key)
reopen(id, task.in_run, task.deadline_at, task.root)
redis.call('ZREM', KEY.burying, id)
redis.call(
  'HDEL',
  key,
  TASK.failed_attempts,
  TASK.lost_attempts,
  TASK.rate_limited,
  TASK.outage,
  TASK.waits_for_breaker,
  TASK.failed_on,
  TASK.progress,
  TASK.progress_note
)
-- A recovery stores an ended workflow with this start time, so that it cannot run before it ends again (NEVER in
-- histories/recovery.ts).
local NEVER = 253370764800000
if tonumber(task.not_before) == NEVER then redis.call('HDEL', key, TASK.not_before) end
-- The task may retry waits that would have deadlocked, and has its single attempt again.
redis.call('HDEL', KEY.once(id), '#circles', '#begun')
if body ~= '' then redis.call('SET', KEY.body(id), body) end
if capability ~= '' then redis.call('HSET', key, TASK.capability, capability) end
if agent == '-' then
  redis.call('HDEL', key, TASK.assigned_to)
elseif agent ~= '' then
  redis.call('HSET', key, TASK.assigned_to, agent)
end
if unique ~= '' then
  redis.call('HSET', KEY.uniques, unique, id)
  if tonumber(span) then
    redis.call('ZADD', KEY.windows, now + span, unique)
    keep_for_key(id, now + span)
    redis.call('HDEL', key, TASK.unique)
  else
    redis.call('ZREM', KEY.windows, unique)
    redis.call('HSET', key, TASK.unique, span .. ':' .. unique)
  end
end
if task.order_key then lazy.order.rejoin(id) end
if needs_approval == '1' then
  task.approval = '0'
  redis.call('HSET', key, TASK.approval, task.approval)
  redis.call('HDEL', key, TASK.risk)
  redis.call('SADD', KEY.open(id), '#approval')
end
local ready = {}
-- A task that died while blocked (at its deadline, for example) resumes waiting for its dependencies or approval.
if redis.call('EXISTS', KEY.open(id)) == 1 then
  store_waiting(id, 'blocked')
  if task.approval then ask_if_last(id, task.approval, now) end
else
  unblock(id, ready)
end
if task.order_key then lazy.order.advance(ready) end
-- Settle the dead letter atomically with the redrive. Otherwise a caller killed now would leave a dead letter that
-- could be redriven again.
redis.call('ZADD', KEY.redriven, 'NX', now, id .. ':' .. deaths .. '@' .. task.finished_at)
flush_notices()
return { 'redriven', ready }
