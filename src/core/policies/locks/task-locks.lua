-- The locks that a task needs to start. It acquires all or none, and holds nothing while it waits. The task
-- scripts load this file with locks.lua; see their common.lua.
--
-- `names`: the field TASK.locks. The tickets of a task are '<id>#1', '<id>#2', ...

-- @include core/queue/task/common
-- @include locks

-- Releases a task's locks or its queue positions, when it ends or starts waiting.
local function leave(id, names)
  local left, n = {}, 0
  for _ in string.gmatch(names, '[^\n]+') do
    n = n + 1
    local ticket = id .. '#' .. n
    local t = read_ticket(ticket)
    if t.lock then
      forget_ticket(ticket, t)
      left[#left + 1] = t.lock
    end
  end
  redis.call('ZREM', KEY.lockTasks, id)
  redis.call('ZREM', KEY.unlocked, id)
  for _, lock in ipairs(left) do
    admit_waiting(lock)
  end
end

-- Whether a task keeps its locks across attempts and still has all of them. If so, its tickets are detached from the
-- instance that ran it.
local function retains(id, names)
  local tickets = {}
  for _ in string.gmatch(names, '[^\n]+') do
    tickets[#tickets + 1] = KEY.lockTicket(id .. '#' .. #tickets + 1)
    local t = HMGET(tickets[#tickets], TICKET.kept, TICKET.forced)
    if not t.kept or t.forced then return false end
  end
  for _, key in ipairs(tickets) do
    redis.call('HSET', key, TICKET.instance, '')
  end
  return true
end

-- Ends an attempt of an unfinished task. `keeps`: from now on, the task keeps its locks until it ends.
-- `keeps_address`: its instance still gets the notices, because it will not ask for each ticket again.
local function end_attempt(id, task, keeps, keeps_address)
  if keeps then keep_task_locks(id) end
  if task.locks and not retains(id, task.locks) then leave(id, task.locks) end
  for _, ticket in ipairs(task.owns_tickets and not keeps_address and owned_by(id) or {}) do
    if redis.call('HEXISTS', KEY.lockTicket(ticket), TICKET.lock) == 1 then
      redis.call('HSET', KEY.lockTicket(ticket), TICKET.instance, '')
    end
  end
end

-- Frees everything that a task holds or waits for.
local function leave_all(id, task)
  if task.owns_tickets then release_owned(id, owned_by(id)) end
  if task.locks then leave(id, task.locks) end
end

-- The same for a task whose record may be gone.
local function leave_remaining(id)
  release_owned(id, owned_by(id))
  leave(id, (string.gsub(declared_by(id), ' ', '\n')))
end

local function tickets_of(id, names)
  local locks, tickets = {}, {}
  for lock in string.gmatch(names, '[^\n]+') do
    locks[#locks + 1] = lock
    tickets[#locks] = id .. '#' .. #locks
  end
  return tickets, locks
end

-- Lets the grant of a task that becomes ready lapse.
local function invite(id, task)
  if not task.locks then return end
  for _, ticket in ipairs((tickets_of(id, task.locks))) do
    -- Tickets of versions before 0.3 have no route.
    local t = HMGET(KEY.lockTicket(ticket), TICKET.route, TICKET.token)
    if t.route and t.token then redis.call('HSET', KEY.lockTicket(ticket), TICKET.invited_at, NOW) end
  end
end

-- Lets the tickets of a task that lost its invitation compete again from their positions. -> whether it has such tickets
local function renew(tickets)
  local t
  for _, ticket in ipairs(tickets) do
    t = read_ticket(ticket)
    if t.token or not t.invited_at then return false end
  end
  for _, ticket in ipairs(tickets) do
    redis.call('HDEL', KEY.lockTicket(ticket), TICKET.invited_at)
    if has_lapsed(t) then redis.call('HINCRBY', KEY.lockTicket(ticket), TICKET.refusals, 1) end
  end
  return true
end

local function request(id, task, tickets, locks)
  local together = table.concat(tickets, ' ')
  local keeps_age = (tonumber(task.attempt) or 0) > 0 and not task.deaths and not loses_age(task)
  for n, lock in ipairs(locks) do
    local position = digits((keeps_age and task.submitted_at * 1000 or next_number()) + (task.priority - 2) * CLASS_US)
    redis.call(
      'HSET',
      KEY.lockTicket(tickets[n]),
      TICKET.lock,
      lock,
      TICKET.mode,
      'exclusive',
      TICKET.instance,
      '',
      TICKET.task,
      id,
      TICKET.priority,
      task.priority,
      TICKET.began,
      NOW,
      TICKET.asked_at,
      NOW,
      TICKET.within,
      '',
      TICKET.together,
      together,
      TICKET.route,
      lazy.limits.route_of(task),
      TICKET.position,
      position,
      TICKET.refusals,
      task.refusals or 0
    )
    redis.call('ZADD', KEY.lockLine(lock), position, tickets[n])
  end
end

-- Moves the tickets of a task to its new class. They keep their age.
local function change_class(id, task)
  for _, ticket in ipairs((tickets_of(id, task.locks))) do
    local t = read_ticket(ticket)
    if t.route then
      local position = digits(t.position + (task.priority - t.priority) * CLASS_US)
      redis.call(
        'HSET',
        KEY.lockTicket(ticket),
        TICKET.priority,
        task.priority,
        TICKET.route,
        lazy.limits.route_of(task),
        TICKET.position,
        position
      )
      redis.call('ZADD', KEY.lockLine(t.lock), 'XX', position, ticket)
    end
  end
end

-- Acquires all locks of a task, or queues it for them. Unless the task keeps its locks, those of an earlier attempt are
-- released first and go to the existing waiters.
-- -> true if the task may run
local function take_or_wait(id, task)
  if retains(id, task.locks) then
    -- Redis may have lost a later holder, which has until the end of the recovery to confirm its lock (recovered.lua).
    if is_recovering() then
      redis.call('ZADD', KEY.lockTasks, now, id)
      return false
    end
    redis.call('ZREM', KEY.lockTasks, id)
    redis.call('ZREM', KEY.unlocked, id)
    return true
  end
  local tickets, locks = tickets_of(id, task.locks)
  if not renew(tickets) then
    leave(id, task.locks)
    request(id, task, tickets, locks)
  end
  redis.call('ZADD', KEY.lockTasks, now, id)
  -- A search of the first queue is long if that lock is free and a backlog waits for another.
  local may_succeed = true
  for n = 2, #tickets do
    may_succeed = may_succeed and is_available(read_ticket(tickets[n]))
  end
  if may_succeed then admit_waiting(locks[1], lazy.limits.route_of(task)) end
  if redis.call('ZREM', KEY.unlocked, id) == 0 then
    for _, lock in ipairs(locks) do
      schedule_check(lock)
    end
    return false
  end
  redis.call('ZREM', KEY.lockTasks, id)
  invite(id, task)
  return true
end

-- Whether a task about to run still has all its locks. False during a recovery: the task may already be running, or the
-- locks may have been reassigned.
local function has_all(id, names)
  if is_recovering() then return false end
  local n = 0
  for lock in string.gmatch(names, '[^\n]+') do
    n = n + 1
    if not redis.call('ZSCORE', KEY.lock(lock), id .. '#' .. n) then return false end
  end
  return true
end

-- Whether a task has held all its locks under this token without interruption.
local function holds_under(id, names, token)
  local n = 0
  for lock in string.gmatch(names, '[^\n]+') do
    n = n + 1
    if tonumber(redis.call('ZSCORE', KEY.lock(lock), id .. '#' .. n)) ~= tonumber(token) then return false end
  end
  return true
end

local function is_waiting(ticket)
  local t = HMGET(KEY.lockTicket(ticket), TICKET.lock, TICKET.token)
  return t.lock and not t.token
end

-- -> ms when a task-owned ticket was granted or ended | '': it waits | 0: unknown
local function wait_end(ticket)
  local t = HMGET(KEY.lockTicket(ticket), TICKET.lock, TICKET.held_at, TICKET.ended_at)
  return t.held_at or t.ended_at or t.lock and '' or 0
end

-- A task's lock state. 'waits': queued for all its locks, or holding all and about to be made ready. 'none': no
-- tickets. 'kept': only tickets that outlast its attempts. 'part': anything else.
local function place_of(id, names)
  local n, waits, holds, kept = 0, 0, 0, 0
  for lock in string.gmatch(names or '', '[^\n]+') do
    n = n + 1
    local ticket = id .. '#' .. n
    if redis.call('ZSCORE', KEY.lockLine(lock), ticket) then
      waits = waits + 1
    elseif redis.call('ZSCORE', KEY.lock(lock), ticket) then
      holds = holds + 1
      kept = kept + redis.call('HEXISTS', KEY.lockTicket(ticket), TICKET.kept)
    end
  end
  if waits + holds == 0 then return redis.call('EXISTS', KEY.locksOfTask(id)) == 1 and 'kept' or 'none' end
  local is_listed = redis.call('ZSCORE', KEY.lockTasks, id)
  local is_next = holds == n and redis.call('ZSCORE', KEY.unlocked, id)
    or kept == n and (tonumber(redis.call('HGET', KEY.lockRecovery, RECOVERY.ends_at) or '') or 0) > 0
  if is_listed and (waits == n or is_next) then return 'waits' end
  return kept == waits + holds and 'kept' or 'part'
end

-- Called when an agent claims a task. The attempt's token is also the fencing token, so it must exceed all earlier
-- ones. `is_same`: see holds_under.
-- -> the token
local function hold(id, names, holder, token, is_same)
  if not is_same then
    token = math.max(token, tonumber(next_number()))
    redis.call('SET', KEY.lockNumber, digits(token))
  end
  local n = 0
  for lock in string.gmatch(names, '[^\n]+') do
    n = n + 1
    -- Unless the lock was force-released.
    if is_same or redis.call('ZADD', KEY.lock(lock), 'XX', 'CH', digits(token), id .. '#' .. n) == 1 then
      redis.call('HSET', KEY.lockTicket(id .. '#' .. n), TICKET.token, digits(token), TICKET.instance, holder)
    end
  end
  return token
end

-- Makes up to `budget` tasks ready that have acquired their locks. -> the remaining budget
local function admit(budget, ready)
  has_unlocked = false
  if budget <= 0 then return budget end
  for _, id in ipairs(redis.call('ZRANGE', KEY.unlocked, 0, budget - 1)) do
    redis.call('ZREM', KEY.unlocked, id)
    redis.call('ZREM', KEY.lockTasks, id)
    local task = read_task(id)
    if task.state == 'limited' then
      budget = budget - 1
      invite(id, task)
      if task.limit then
        lazy.limits.admit_with_locks(id, task, ready)
      else
        place_ready(id, task, ready)
      end
    end
  end
  return budget
end

return {
  take_or_wait = take_or_wait,
  change_class = change_class,
  end_attempt = end_attempt,
  leave_all = leave_all,
  leave_remaining = leave_remaining,
  has_all = has_all,
  holds_under = holds_under,
  is_waiting = is_waiting,
  wait_end = wait_end,
  place_of = place_of,
  hold = hold,
  admit = admit,
  -- Only if this call granted a task its locks. A manager handles the other tasks.
  admit_new = function(budget, ready) return has_unlocked and admit(budget, ready) or budget end,
}
