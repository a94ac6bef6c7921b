-- Limits: which tasks may become ready, in what order, and which may start (docs/internals/adr/0009). The last file of
-- the module lazy.limits.
--
-- Only a running task holds a slot of each of its limits, and has spent tokens. So does a ready task that a release up
-- to 0.6 admitted for an agent that did not ask.
-- Slots are set members that never expire, so that the audit can find those that no task accounts for. Tasks also take
-- slots under undefined keys, so that a limit defined later counts them.
-- `task`: the result of read_task, or the same fields.
--
-- A module may have 200 names, including its copies of the kernel's functions. This one calls the largest through `lazy`.

-- @include core/queue/task/common
-- @include hash-writes
-- @include capacity
-- @include invitations
-- @include class-order
-- @include wait-queues
-- @include lanes
-- @include core/queue/waits/blockers
-- @include lending
-- @include declared

-- Records what follows from the state that a task leaves: whether it needs tokens, and its age.
-- -> whether it has just arrived at its limits
local function prepare(id, task)
  local key, state = KEY.task(id), task.state
  if state == 'running' or state == 'ready' or state == 'limited' then return false end
  -- Tasks that waited for a budget resume together, and have yet to make the calls that their tokens were for.
  local resumes = state == 'suspended' and not task.awaits_budget and not has_new_limits[id]
  if resumes then
    redis.call('HSET', key, TASK.resumes, 1)
  elseif task.resumes then
    redis.call('HDEL', key, TASK.resumes)
  end
  task.resumes = resumes
  if state == 'suspended' or state == 'retrying' and not loses_age(task) then return false end
  local inherited = task.parent and borrow(id, task)
  task.limited_at = inherited or NOW
  if state or inherited then redis.call('HSET', key, TASK.limited_at, task.limited_at) end
  return not inherited
end

-- Invites a task and acquires its locks, or makes it wait. A task queues behind waiting tasks even if there is
-- capacity, unless it is resuming. -> true if it is invited
local function invite_or_wait(id, task)
  local is_new = prepare(id, task)
  if needs_lane(task) then return invite_or_join_lane(id, task, is_new) end
  local key = uses_of(task.limit)[1].key
  if not ms_until_room(key, id, task) and (task.resumes or not has_queue_ahead(key, task)) then
    invite(id, task)
    return true
  end
  wait_at_limit(id, task, key, is_new)
  return false
end

local function holds_slot(id, key) return redis.call('SISMEMBER', KEY.using(key), id) == 1 end

-- Whether a ready task may start now, by the limits as they are now. Invitations do not matter here.
local function has_room(id, task)
  for _, use in ipairs(uses_of(task.limit)) do
    local wait = ms_until_slot(use.key) or ms_until_tokens(read_limit(use.key), weight_at(task, use.key))
    if wait and (read_limit(use.key).paused_until > now or not holds_slot(id, use.key)) then return false end
  end
  return true
end

-- Takes the slots and tokens of a task that starts.
local function charge(id, task)
  for _, use in ipairs(uses_of(task.limit)) do
    if add_slot(use.key, id) then spend_tokens(use.key, weight_at(task, use.key)) end
    withdraw_invitation(use.key, id)
  end
end

-- Gives up what a ready or running task has from its limits. `limit`: the field TASK.limit.
-- -> whether it had an invitation
local function free_slots(id, limit)
  local was_invited = false
  for _, use in ipairs(uses_of(limit)) do
    free_slot(id, use.key)
    was_invited = withdraw_invitation(use.key, id) or was_invited
  end
  return was_invited
end

-- Like free_slots, for a task whose handler did not start. It also gets its tokens back.
local function give_back(id, task)
  for _, use in ipairs(uses_of(task.limit)) do
    if holds_slot(id, use.key) then refund(use.key, weight_at(task, use.key)) end
  end
  return free_slots(id, task.limit)
end

-- For a ready task that may not start: gives up everything, and queues it by its age. -> true if it is invited again
local function step_back(id, task)
  if give_back(id, task) then task.refusals = redis.call('HINCRBY', KEY.task(id), TASK.refusals, 1) end
  drop_locks(id, task)
  return invite_or_wait(id, task)
end

-- For a task that a gate withholds: gives up everything, but keeps its age.
-- `earlier`: how many tasks the gate has withheld in this ms.
local function give_up(id, task, earlier)
  if prepare(id, task) then set_age(id, task, now + (earlier + 1) * TIE) end
  local before = #freed
  give_back(id, task)
  for i = before + 1, #freed do
    check_soon(freed[i])
  end
end

local function stop_waiting(id, task)
  local key = task.waits_at or uses_of(task.limit)[1].key
  if task.lane then
    leave_lane(id, task)
  else
    leave_wait_queue(id, key, task)
  end
  -- The next task may need fewer tokens.
  if key ~= LOCKS_PLACE and read_limit(key).tokens then check_soon(key) end
end

-- Releases the slots or the queue position of a task that ends. `state` is its previous state, and `lender` the
-- field TASK.lender.
local function leave_limit(id, limit, state, lender)
  if state == 'limited' then
    stop_waiting(id, read_task(id))
  elseif state == 'ready' or state == 'running' then
    free_slots(id, limit)
    if lender and state == 'running' then keep_for_lender(lender) end
  end
end

-- Call before a running task is cancelled. Its slots stay in use until end_grace, or for `ms`.
local function begin_grace(id, limit, ms)
  for _, use in ipairs(uses_of(limit)) do
    local stored = read_limit(use.key)
    local has_slot = stored.stopping[id] or holds_slot(id, use.key)
    if stored.concurrency and has_slot then set_stopping(use.key, id, now + ms) end
  end
end

local function is_in_grace(id, limit)
  for _, use in ipairs(uses_of(limit)) do
    if read_limit(use.key).stopping[id] then return true end
  end
  return false
end

local function end_grace(id, limit)
  for _, use in ipairs(uses_of(limit)) do
    set_stopping(use.key, id, nil)
  end
end

-- Removes a limited task from its wait queue or lane, and from the queues of its locks. -> the task as it is then
local function withdraw(id, task)
  stop_waiting(id, task)
  drop_locks(id, task)
  return read_task(id)
end

-- For a ready task whose class has changed. `yields`: it queues behind waiting tasks. -> true if it is invited
local function invite_again(id, task, yields)
  give_back(id, task)
  if not yields then
    invite(id, task)
    return true
  end
  drop_locks(id, task)
  return invite_or_wait(id, task)
end

-- For a limited task that left the place `waited_at` because its class has changed. It keeps its position at its locks
-- if it can head its new lane. -> true if it is invited
local function wait_again(id, task, waited_at)
  local lane = waited_at == LOCKS_PLACE and lane_of(id, task)
  if lane and redis.call('EXISTS', KEY.lane(lane)) == 0 then
    task.lane = lane
    redis.call('HSET', KEY.task(id), TASK.lane, lane)
    wait_as_head(id, task, LOCKS_PLACE)
    return false
  end
  drop_locks(id, task)
  return invite_or_wait(id, task)
end

local function waits_at_limit(task, key) return task.state == 'limited' and queue_of(task) == key end

-- Invites a task that has its turn and room at a limit, unless something else blocks it. `line`: its line, if known.
local function give_turn(id, task, key, ready, line)
  if task.lane then return advance(id, task, ready) end
  invite(id, task)
  leave_line(id, key, line or line_of(id, key, task), task.priority, task.tenant or '')
  lazy.place_ready(id, task, ready)
end

-- For a task with one limit that was stored before 0.2, only `resumed` records that it needs no tokens.
local function read_waiting(id, key)
  local task = read_task(id)
  if waits_at_limit(task, key) and not task.resumes and read_limit(key).tokens and is_resumed(key, id) then
    task.resumes = true
    redis.call('HSET', KEY.task(id), TASK.resumes, 1)
  end
  return task
end

-- While the task whose turn it is waits for tokens, one that needs none may pass. -> whether one did
local function admit_resumed(key, ready)
  local id = first_resumed(key)
  if not id then return false end
  local task = read_waiting(id, key)
  if not waits_at_limit(task, key) then
    redis.call('ZREM', KEY.resumed(key), id)
  elseif ms_until_room(key, id, task) then
    return false
  else
    give_turn(id, task, key, ready)
  end
  return true
end

-- Gives the next task its turn. `passed`: as for first_waiting; this function adds to it.
-- -> nil | if no task can have a turn: the ms after which to check again, or 0 if no further check is needed
local function admit_next(key, ready, passed)
  local wait = ms_until_slot(key)
  if wait then return wait end
  local waiter = first_waiting(key, passed)
  if not waiter then return 0 end
  local id, task = waiter.id, read_waiting(waiter.id, key)
  if not waits_at_limit(task, key) then return leave_line(id, key, waiter.line, waiter.class, waiter.tenant) end
  if has_outdated_limits(task) then return lazy.make_ready(id, ready, withdraw(id, task)) end
  wait = ms_until_shared_room(key, id, task)
  if wait then
    -- Others must not wait while tokens accrue for a task that could not use them.
    if task.lane and is_blocked_before(id, task, key) then return advance(id, task, ready) end
    return not admit_resumed(key, ready) and wait or nil
  end
  wait = ms_until_room(key, id, task)
  if wait then
    if waiter.line == key then
      move_aside(id, key, task)
    else
      passed[waiter.class .. waiter.line] = true
    end
    return check_limit_at(key, now + wait)
  end
  use_turn(key, waiter, weight_at(task, key))
  give_turn(id, task, key, ready, waiter.line)
end

-- Gives up to `budget` tasks their turn while there is capacity. A manager continues with the rest.
-- -> the remaining budget
local function admit(key, budget, ready)
  admitting = key
  local wait
  local passed = {}
  while not wait and has_waiting(key) do
    if budget <= 0 then
      check_limit_at(key, now)
      break
    end
    wait = admit_next(key, ready, passed)
    if not wait then
      budget = budget - 1
    elseif wait > 0 then
      check_limit_at(key, now + wait)
    end
  end
  admitting = nil
  if not wait then delete_if_idle(key) end
  return budget
end

-- Removes the expired invitations of tasks that are not ready, such as lenders that did not come back in time.
local function drop_void_invitations(key)
  for id, invitation in pairs(invitations_of(key)) do
    if invitation.ends <= now and redis.call('HGET', KEY.task(id), TASK.state) ~= 'ready' then
      withdraw_invitation(key, id)
    end
  end
end

-- A manager's check of a limit. -> the remaining budget
local function check(key, budget, ready)
  redis.call('ZREM', KEY.refills, key)
  admitting, checks[key] = key, nil
  drop_void_invitations(key)
  return admit(key, budget, ready)
end

-- A limited task has been granted its locks.
local function admit_with_locks(id, task, ready)
  if task.waits_at == LOCKS_PLACE then
    advance(id, task, ready)
  else
    drop_locks(id, task)
  end
end

-- Admits tasks into the room that this call made.
local function admit_freed(budget, ready)
  while #freed > 0 do
    local keys, is_done = freed, {}
    freed = {}
    for _, key in ipairs(keys) do
      if not is_done[key] then budget = admit(key, budget, ready) end
      is_done[key] = true
    end
  end
  return budget
end

-- Like admit_freed, but leaves the admission to a manager.
local function admit_later()
  for _, key in ipairs(freed) do
    check_soon(key)
  end
  freed = {}
end

-- Has managers apply a changed definition to the key, or to all keys in use that match the pattern.
local function apply_change(key)
  local stem = string.match(key, '^(.*:)%*$')
  if not stem then return check_soon(key) end
  for _, other in ipairs(redis.call('SMEMBERS', KEY.limits)) do
    if string.sub(other, 1, #stem) == stem and string.sub(other, -1) ~= '*' then check_limit_at(other, now) end
  end
end

-- Whether a limit has or will have capacity but no check is scheduled, so that its tasks would wait forever.
local function needs_check(key) return ms_until_slot(key) ~= 0 and not redis.call('ZSCORE', KEY.refills, key) end

-- -> ms until the task whose turn it is has its tokens, or the pause ends | 0
local function ms_until_next(key)
  local waiter = first_waiting(key, {})
  local task = waiter and read_task(waiter.id)
  return task and task.limit and (ms_until_slot(key) or ms_until_tokens(read_limit(key), weight_at(task, key))) or 0
end

return {
  LOCKS_PLACE = LOCKS_PLACE,
  uses_of = uses_of,
  exactly = exactly,
  max_ahead = max_ahead,
  check_limit_at = check_limit_at,
  apply_change = apply_change,
  apply_declared = apply_declared,
  invite_or_wait = invite_or_wait,
  has_room = has_room,
  charge = charge,
  give_back = give_back,
  step_back = step_back,
  give_up = give_up,
  stop_waiting = stop_waiting,
  invite_again = invite_again,
  wait_again = wait_again,
  lend = lend,
  retake = retake,
  take_back = take_back,
  free_slot = free_slot,
  free_slots = free_slots,
  leave_limit = leave_limit,
  begin_grace = begin_grace,
  is_in_grace = is_in_grace,
  end_grace = end_grace,
  ms_until_next = ms_until_next,
  check = check,
  next_class = next_class,
  admit_with_locks = admit_with_locks,
  admit_freed = admit_freed,
  admit_later = admit_later,
  write_hashes = write_hashes,
  -- For views, and for the audit and its repairs.
  read_limit = read_limit,
  has_waiting = has_waiting,
  add_slot = add_slot,
  ms_until_tokens = ms_until_tokens,
  invitations_of = invitations_of,
  route_of = route_of,
  lent_by = lent_by,
  line_of = line_of,
  lines_of = lines_of,
  queue_of = queue_of,
  needs_check = needs_check,
  needs_lane = needs_lane,
  is_in_lane = is_in_lane,
  rejoin_lane = rejoin_lane,
  leave_lane = leave_lane,
  join_line = join_line,
  leave_line = leave_line,
}
