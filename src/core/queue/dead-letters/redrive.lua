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
--   act: JSON for its history | ''
-- Reply:
--   {"redriven", {the task, if it is now ready}}
--   {"more"}: call again, because some dependents are not revived yet
--   {"superseded", state, deaths}: `death` is not the last death, or the task is no longer dead
--   {"retired", workflow}: that workflow has retried its step
--   {"changed"}: a premise no longer holds
--   {"fell"}: it ended because of a dependency, which must be redriven instead
--   {"deduplicated", id of the holder of the unique key[, "run" if that is a run]}
--   {"order_full"}: its order key has too many unfinished tasks
--   {"stopping"}: it is in its grace period
--   {"not_dead", state}
--   {"archived", id}
--   {"unknown"}

-- @include core/queue/task/prelude
-- @include core/ports/archive/marks
-- @include core/queue/task/class
-- @include reopen

local id, death, body, capability, agent, unique, span, needs_approval, premises, act = unpack(ARGV, 4, 13)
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

if is_half_deleted(id, task) then return { 'not_dead', 'expired' } end

-- A debounce key only merges inputs, and a replayed task takes part in no merge.
if unique == '' and task.unique and not task.body_tail then
  span, unique = decode_unique(task.unique)
end
local holder = unique ~= '' and redis.call('HGET', KEY.uniques, unique)
if holder and holder ~= id then
  local ends = redis.call('ZSCORE', KEY.windows, unique)
  if not ends or tonumber(ends) > now then return { 'deduplicated', holder } end
end
if task.order_key and not lazy.order.has_room(task.order_key, 1) then return { 'order_full' } end
local refusal = refusal_to_reopen(id, task)
if refusal then return refusal end

if not reopen_dead(id, task) then return { 'more' } end
add_act(id, act)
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
if task.replay_priority and task.replay_priority ~= task.priority then store_class(id, task, task.replay_priority) end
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
-- A dependency that it has continued without may have been replayed too. A replayed workflow waits for its compensation.
if task.in_run and not has_undo_key(id) and not redis.call('HGET', KEY.run((split(id))), RUN.never_continues) then
  redis.call('HSET', key, TASK.continues, 1)
end
-- Newer work also waits for the replayed compensation of replaced work.
local mark = task.parent and has_undo_key(id) and mark_over(task.parent, task)
if is_replacement(requester_of(mark)) then
  local top = lazy.cancel_marks.top(mark)
  local run = string.match(top, '^#run:(.+)$')
  local digest = run and redis.call('HGET', KEY.run(run), RUN.unique)
    or redis.call('HGET', KEY.task(top), TASK.replaces)
  if digest then await_stop(digest, top, task.root or split(id)) end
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
flush_notices()
return { 'redriven', ready }
