-- Repairs one task: adds it to every index that its state requires, and removes it from the others
-- (modules/views/audit/rules/invariants.ts). The task is reread, so nothing changes if it is now consistent.
--
-- ARGV[4..]; all but the id describe the caller's finding, and are otherwise '' or 0:
--   id
--   holder_seen: instance that appears to run it
--   dependency: task that does not appear to list it as a dependent
--   redispatch: 1: its message is missing and must be sent immediately
--   unique: digest of a unique key that it appears to hold
--   limit_seen: limit at which it appears to hold a slot
--   line_seen: key suffix of a wait queue that appears to contain it
--   no_letter: 1: its dead letter is missing
-- Reply: {what was repaired}, {the task, if it is now ready}

-- @include core/queue/task/prelude

local id, holder_seen, dependency = unpack(ARGV, 4, 6)
local redispatch, unique, limit_seen, line_seen, no_letter = unpack(ARGV, 7, 11)
local task = read_task(id)
local state = task.state
local run, own_key = split(id)
local MAX_EDGES = 2000
local RULES = { 'f', 's', 'c' }
local function is_over(s) return s == 'completed' or s == 'dead' or s == 'cancelled' end
local over = is_over(state)
local run_state = redis.call('HGET', KEY.run(run), RUN.state)
local is_run = run_state and own_key == ''
local repaired, is_recorded, ready = {}, {}, {}
local function record_repair(what)
  if not is_recorded[what] then repaired[#repaired + 1] = what end
  is_recorded[what] = true
end

local function score(index)
  local at = redis.call('ZSCORE', index, id)
  return at and tonumber(at)
end
-- Sets the task's score in an index, or removes the task if `at` is nil.
local function put(what, index, at)
  local found = score(index)
  if at and found ~= at then
    redis.call('ZADD', index, at, id)
    record_repair(what)
  elseif not at and found then
    redis.call('ZREM', index, id)
    record_repair(what)
  end
end

for class = 0, 3 do
  local index, at = KEY.ready(class), nil
  if state == 'ready' and tonumber(task.priority) == class then
    at = score(index)
    -- A fractional score means that its message was confirmed (rules/outbox.ts).
    local is_scheduled = at and (at % 1 > 0 or at <= now + DISPATCH_MS or task.withheld_by)
    if redispatch == '1' or not is_scheduled then at = now end
  end
  put('ready', index, at)
end

if state == 'ready' and task.listed_in and not redis.call('ZSCORE', KEY.pickList(task.listed_in), id) then
  place_ready(id, task, ready)
  record_repair('list')
end

local timers = KEY.timers
if state == 'scheduled' then
  put('timers', timers, tonumber(task.not_before or '') or score(timers) or now)
elseif state == 'retrying' then
  put('timers', timers, score(timers) or now)
else
  put('timers', timers, nil)
end

local suspended_key = KEY.suspended
put('suspended', suspended_key, state == 'suspended' and (score(suspended_key) or now) or nil)

local holder = state == 'running' and task.holder
if holder and redis.call('SADD', KEY.held(holder), id) == 1 then record_repair('held') end
if holder_seen ~= '' and holder_seen ~= holder and redis.call('SREM', KEY.held(holder_seen), id) == 1 then
  record_repair('held')
end

local deadlines, ends = KEY.deadlines, nil
if state and not over then
  ends = tonumber(task.deadline_at or '')
  if state == 'running' and task.timeout then
    local attempt_ends = score(deadlines) or (tonumber(task.started_at or '') or now) + tonumber(task.timeout)
    ends = ends and math.min(attempt_ends, ends) or attempt_ends
  end
end
put('deadlines', deadlines, ends)

-- A ready task may hold its slots (limits/limits.lua).
local may_hold, lent = {}, task.limit and lazy.limits.lent_by(task)
for _, use in ipairs(task.limit and lazy.limits.uses_of(task.limit) or {}) do
  may_hold[use.key] = state == 'ready' or state == 'running'
  if state == 'running' and not lent[use.key] and lazy.limits.add_slot(use.key, id) then record_repair('slot') end
end
if limit_seen ~= '' then may_hold[limit_seen] = may_hold[limit_seen] or false end
for key, may in pairs(may_hold) do
  if not may and redis.call('SISMEMBER', KEY.using(key), id) == 1 then
    lazy.limits.free_slot(id, key)
    record_repair('slot')
  end
end
local queue_limit = lazy.limits.queue_of(task)
local own_line = queue_limit
  and 'p' .. task.priority .. ':{' .. lazy.limits.line_of(id, queue_limit, task) .. '}:' .. (task.tenant or '')
for _, name in ipairs({ own_line or '', line_seen }) do
  local class, line, tenant = decode_wait_queue(name)
  if class then
    local limit, is_present = string.match(line, '^[^#]*'), redis.call('ZSCORE', KEY.waiting(class, line, tenant), id)
    if state == 'limited' and name == own_line then
      if not is_present or not redis.call('ZSCORE', KEY.turns(class, line), tenant) then
        lazy.limits.join_line(id, limit, line, task)
        record_repair('line')
      end
    elseif is_present then
      lazy.limits.leave_line(id, limit, line, class, tenant)
      record_repair('line')
    end
  end
end
if state == 'limited' and queue_limit and lazy.limits.needs_check(queue_limit) then
  lazy.limits.check_limit_at(queue_limit, now)
  record_repair('refill')
end

local lock_place = lock_place_of(id, task)
if state == 'limited' and task.limit and lazy.limits.needs_lane(task) then
  if not lazy.limits.is_in_lane(id, task) or task.waits_at == lazy.limits.LOCKS_PLACE and lock_place ~= 'waits' then
    if lazy.limits.rejoin_lane(id, read_task(id)) then place_ready(id, read_task(id), ready) end
    record_repair('line')
  end
elseif task.lane then
  lazy.limits.leave_lane(id, read_task(id))
  record_repair('line')
end
local is_between_attempts = state == 'suspended' or state == 'retrying'
if state == 'limited' and task.locks and not task.limit and lock_place ~= 'waits' then
  if lazy.task_locks.take_or_wait(id, task) then place_ready(id, read_task(id), ready) end
  record_repair('locks')
elseif
  lock_place ~= 'none'
  and state ~= 'limited'
  and state ~= 'ready'
  and state ~= 'running'
  and not (is_between_attempts and lock_place == 'kept')
then
  if is_between_attempts then
    lazy.task_locks.end_attempt(id, task)
  else
    lazy.task_locks.leave_all(id, task)
  end
  record_repair('locks')
end

local open = KEY.open(id)
-- Adds the task to a dependency's list of dependents. If the dependency has finished, a manager releases them soon.
local function add_to_dependents(rule, key)
  local parent = join(run, key)
  local parent_state, dependents = redis.call('HGET', KEY.task(parent), TASK.state), KEY.dependents(parent)
  for _, letter in ipairs(RULES) do
    if redis.call('LPOS', dependents, letter .. ':' .. own_key) then return end
  end
  if not parent_state then return end
  redis.call('RPUSH', dependents, encode_edge(rule, own_key))
  if is_over(parent_state) then redis.call('ZADD', KEY.releasing, now, parent) end
  record_repair('dependents')
end
-- Rebuilds what a blocked task waits for: its unfinished dependencies, plus the approval if it requires one, because a
-- granted approval is not recorded.
local function restore_open(after)
  local waits = false
  for _, entry in ipairs(after) do
    local rule, key = decode_edge(entry)
    local parent = HMGET(KEY.task(join(run, key)), TASK.state, TASK.reason)
    if not (is_passed(parent.state, parent.reason) or (rule == 'c' and is_over(parent.state))) then
      redis.call('SADD', open, key)
      add_to_dependents(rule, key)
      waits = true
    end
  end
  if task.order_key and lazy.order.wait_unless_head(id, task.order_key) then waits = true end
  if string.find(redis.call('GET', KEY.body(id)) or '', '"requires_approval":true', 1, true) then
    redis.call('SADD', open, '#approval')
    ask_if_last(id, task.approval or 0, now)
    waits = true
  end
  if not waits then unblock(id, ready) end
  record_repair(waits and 'open' or 'released')
end

if state == 'blocked' then
  -- A run is incomplete while it is being submitted or deleted, so a dependency may be another task with the same id.
  if dependency ~= '' and not is_open(id) and redis.call('SISMEMBER', open, dependency) == 1 then
    for _, letter in ipairs(RULES) do
      if redis.call('LPOS', KEY.after(id), letter .. ':' .. dependency) then add_to_dependents(letter, dependency) end
    end
    -- An ancestor that is not a dependency (upstream.lua).
    if redis.call('HEXISTS', KEY.task(id), TASK.continues) == 1 then add_to_dependents('c', dependency) end
  end
  local first_tasks_wait = redis.call('EXISTS', KEY.dependents(run)) == 1
  if redis.call('EXISTS', open) == 0 and not is_open(id) and not first_tasks_wait then
    -- More would block Redis for too long. `muster audit` reports such a task without repairing it.
    local after = redis.call('LRANGE', KEY.after(id), 0, MAX_EDGES)
    if #after <= MAX_EDGES then restore_open(after) end
  end
elseif
  state
  and state ~= 'suspended'
  and not can_reopen(state, task.reason)
  -- A cached task keeps its targets while it runs.
  and redis.call('HEXISTS', KEY.task(id), TASK.cached) == 0
  and redis.call('UNLINK', open) == 1
then
  record_repair('open')
end

if task.order_key and lazy.order.repair(id, task.order_key, ready) then record_repair('order') end

-- Dependents that must still be released: those of a finished task, and a run's initial tasks, which are listed as
-- dependents of the run itself.
local is_ended = over
if not state then is_ended = is_run and run_state ~= 'open' end
local releasing, release_at = KEY.releasing, nil
if is_ended and redis.call('EXISTS', KEY.dependents(id)) == 1 then release_at = score(releasing) or now end
put('releasing', releasing, release_at)
local burying, publish_at = KEY.burying, nil
if state == 'dead' and not ended_by_dependency(state, task.reason) then
  publish_at = score(burying) or (no_letter == '1' and now) or nil
end
put('burying', burying, publish_at)

if unique ~= '' and redis.call('HGET', KEY.uniques, unique) == id and not redis.call('ZSCORE', KEY.windows, unique) then
  local waits = state == 'blocked' or state == 'scheduled' or state == 'limited' or state == 'ready'
  -- 's': it holds the key until it starts, 'f': until it finishes.
  local span, digest = decode_unique(task.unique or '')
  local holds_until = task.unique and digest == unique and span
  local is_of_run = run_state == 'running' and redis.call('HGET', KEY.run(id), RUN.unique) == unique
  if not is_of_run and not (holds_until and (waits or (holds_until == 'f' and not over))) then
    redis.call('HDEL', KEY.uniques, unique)
    record_repair('unique')
  end
end

local retention, runs = KEY.retention, KEY.runs
if is_run and run_state == 'open' then
  -- An incomplete submission is deleted after ten minutes.
  put('retention', retention, score(retention) or now + 600000)
  put('runs', runs, score(runs) or now)
elseif not is_run then
  local is_alone_in_run = state and not task.in_run
  put('retention', retention, is_alone_in_run and over and (score(retention) or now + RETENTION) or nil)
  put('runs', runs, is_alone_in_run and (score(runs) or tonumber(task.submitted_at) or now) or nil)
end
policies.flush()
flush_notices()
return { repaired, ready }
