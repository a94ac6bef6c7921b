#!lua flags=no-writes
-- Reads an atomic snapshot of everything stored for each task.
--
-- ARGV[4..], per task; '' if unknown:
--   id
--   holder_seen: an instance that may be running it
--   unique: digest of a unique key that it may hold
--   limit_seen: a limit at which it may hold a slot
--   line_seen: key suffix of a wait queue that it may be in
-- Reply: the current time in ms, {tasks}; per task, as `toTaskSnapshot` in replies.ts reads it:
--   {record} | 0 if there is none
--   {flags}
--   {scores}
--   {instances that hold it}
--   {unique keys it holds}
--   number of open dependencies
--   number of dependents
--   state of its run | ''
--   {limits at which it holds a slot}
--   {wait queues that it is in}
--   {those wait queues whose tenant is in the round-robin}
--   its lock state: "waits" | "none" | "kept" | "part", see task-locks.lua
--   {where it waits as the head of its lane | '', 1 if it is in its lane | 0} | 0 if it needs no lane
--   its fault in the queue of its order key | '', see order.lua

-- @include core/queue/task/common
-- @include core/queue/task/run-indexes
-- @lazy core/policies/locks/task-locks
-- @lazy core/policies/limits/limits
-- @lazy core/queue/submit/order
-- @lazy core/policies/breakers/gates
-- @lazy core/policies/suspects/suspects
-- @lazy core/queue/graph/upstream
-- @lazy core/queue/attempt/grace
-- @lazy core/policies/releases/routes
-- @lazy core/policies/releases/pins
-- @include core/policies/backlog/groups

local INDEXES = { KEY.timers, KEY.deadlines, KEY.releasing, KEY.retention, KEY.runs, KEY.burying, KEY.suspended }
local function exists(key) return redis.call('EXISTS', key) end
local function score(index, id) return redis.call('ZSCORE', index, id) or '' end
local function has(set, id) return redis.call('SISMEMBER', set, id) == 1 end

local function is_miscounted(id)
  local task = read_task(id)
  local group = group_of(task)
  if (group or '') ~= (task.counted_in or '') then return true end
  return group and (score(KEY.backlogGroup(group), id) == '' or score(KEY.backlogGroups, group) == '')
end

local answers = {}
for i = 4, #ARGV, 5 do
  local id, holder_seen, unique, limit_seen, line_seen = unpack(ARGV, i, i + 4)
  local run = split(id)
  local task = HMGET(
    KEY.task(id),
    TASK.state,
    TASK.priority,
    TASK.holder,
    TASK.timeout,
    TASK.deadline_at,
    TASK.not_before,
    TASK.in_run,
    TASK.reason,
    TASK.unique,
    TASK.limit,
    TASK.tenant,
    TASK.deaths,
    TASK.finished_at,
    TASK.started_at,
    TASK.token,
    TASK.locks,
    TASK.owns_tickets,
    TASK.order_key,
    TASK.root,
    TASK.parent,
    TASK.labels,
    TASK.lane,
    TASK.waits_at,
    TASK.capability,
    TASK.assigned_to,
    TASK.lends,
    TASK.lends_in,
    TASK.withheld_by,
    TASK.requires,
    TASK.release,
    TASK.cached,
    TASK.listed_in
  )
  local record = 0
  if task.state then
    record = {
      task.state,
      task.priority or '',
      task.holder or '',
      task.timeout or '',
      task.deadline_at or '',
      task.not_before or '',
      task.in_run or '',
      task.reason or '',
      task.unique or '',
      task.limit or '',
      task.tenant or '',
      task.deaths or '',
      task.finished_at or '',
      task.started_at or '',
      task.token or '',
      task.withheld_by or '',
      task.listed_in and not redis.call('ZSCORE', KEY.pickList(task.listed_in), id) and task.listed_in or '',
    }
  end
  local holder = task.holder or ''
  local run_state = redis.call('HGET', KEY.run(run), RUN.state) or ''
  local is_run = run == id and run_state ~= ''
  local first_tasks_wait = exists(KEY.dependents(run)) == 1 and redis.call('ZSCORE', KEY.releasing, run)
  local is_leased = holder ~= '' and redis.call('ZSCORE', KEY.instances, holder)
  local queue_limit = task.limit and lazy.limits.queue_of(task)
  local is_forgotten = task.state == 'limited' and queue_limit and lazy.limits.needs_check(queue_limit)
  local flags = {
    exists(KEY.body(id)),
    exists(KEY.outcome(id)),
    is_leased and 1 or 0,
    is_run and 1 or 0,
    first_tasks_wait and 1 or 0,
    exists(KEY.after(id)),
    exists(KEY.open(id)),
    is_forgotten and 1 or 0,
    -- A manager indexes the tasks of early builds of 0.1, which have neither field.
    (task.parent or task.labels) and is_unindexed(id, task) and 1 or 0,
    is_miscounted(id) and 1 or 0,
  }
  local scores = {}
  for class = 0, 3 do
    scores[#scores + 1] = score(KEY.ready(class), id)
  end
  for _, index in ipairs(INDEXES) do
    scores[#scores + 1] = score(index, id)
  end

  local holders, uniques, slots, lines, turns = {}, {}, {}, {}, {}
  for _, instance in ipairs({ holder, holder_seen ~= holder and holder_seen or '' }) do
    if instance ~= '' and has(KEY.held(instance), id) then holders[#holders + 1] = instance end
  end
  if
    unique ~= ''
    and redis.call('HGET', KEY.uniques, unique) == id
    and not redis.call('ZSCORE', KEY.windows, unique)
    and not (run_state == 'running' and redis.call('HGET', KEY.run(id), RUN.unique) == unique)
  then
    uniques[1] = unique
  end
  for _, use in ipairs(task.limit and lazy.limits.uses_of(task.limit) or {}) do
    if use.key == limit_seen then limit_seen = '' end
    if has(KEY.using(use.key), id) or lazy.limits.lent_by(task)[use.key] then slots[#slots + 1] = use.key end
  end
  if limit_seen ~= '' and has(KEY.using(limit_seen), id) then slots[#slots + 1] = limit_seen end
  local own_line = queue_limit
      and 'p' .. task.priority .. ':{' .. lazy.limits.line_of(id, queue_limit, task) .. '}:' .. (task.tenant or '')
    or ''
  for _, line in ipairs({ own_line, line_seen ~= own_line and line_seen or '' }) do
    local class, limit, tenant = decode_wait_queue(line)
    if class and redis.call('ZSCORE', KEY.waiting(class, limit, tenant), id) then
      lines[#lines + 1] = line
      if redis.call('ZSCORE', KEY.turns(class, limit), tenant) then turns[#turns + 1] = line end
    end
  end
  answers[#answers + 1] = {
    record,
    flags,
    scores,
    holders,
    uniques,
    task.cached and task.state ~= 'suspended' and 0 or redis.call('SCARD', KEY.open(id)),
    redis.call('LLEN', KEY.dependents(id)),
    run_state,
    slots,
    lines,
    turns,
    lock_place_of(id, task),
    task.limit
        and lazy.limits.needs_lane(task)
        and { task.waits_at or '', lazy.limits.is_in_lane(id, task) and 1 or 0 }
      or 0,
    task.order_key and lazy.order.fault_of(id, task.order_key, task.state) or '',
  }
end
return { string.format('%.0f', now), answers }
