-- Lock holders, wait queues and grants. Loaded before every script that changes locks, after a file that sets PREFIX,
-- now and now_us.
--
-- A ticket is one request for a lock. Its hash exists from the request until the release. A task submitted with locks
-- has one ticket per lock, which has no instance until an agent runs the task (task-locks.lua).
--
-- Until that task starts, its grant is only an invitation. A waiter that precedes it takes the lock immediately, and a
-- waiter for other agents once the invitation has lapsed. The ticket then returns to its position. It is passed over,
-- with all tasks that the same agents would take after it, until an agent claims the task.
--
-- A task with several locks holds none while it waits, and others pass it. So that it does not starve, it reserves its locks
-- when all that it lacks have changed hands: for a limited time, later waiters do not get them. A reservation expires
-- because the holder may run for long, or wait for a reserved lock. A nested request passes it for the same reason.
--
-- A task can also own tickets that it requests while running. These are `kept` but not `together`. They depend on no
-- lease, and last until the task releases them or ends. Their instance is only the address for notices.

-- @include base/redis/digits
-- @include core/queue/task/entry-codec

-- Grace period after a lock expires, so that its holder stops first.
local EXPIRED_MS = 250
-- Whether this call has added a task to KEY.unlocked, where it waits to be made ready.
local has_unlocked = false
-- Maximum number of grants per call, which take Redis about 5 ms.
local MAX_GRANTS = 250
-- How many queued tasks can be skipped because they are also waiting for another lock, or for their agents.
local MAX_PASSED = 1000
-- How long an invitation lasts. Four times as long after each late claim, so that a task eventually finds a free agent
-- and its locks at the same time.
local INVITATION_MS, MAX_REFUSALS = 1000, 6
-- How long the first reservation of a task lasts. Each further one lasts four times as long, so that one outlasts the holders.
local RESERVATION_MS, MAX_RESERVATION_GROWTH = 1000, 8
-- A position is a time in µs, moved by this much for each class above or below P2. Requests of handlers count as P2.
local CLASS_US = 1e15
-- The first waiter of class n moves to the front after n times this many grants to more urgent classes.
local MAX_OVERTAKEN = 16
-- How often managers check the locks in KEY.lockChecks for deadlocks. Equals CHECK_MS in store.ts.
local CHECK_MS = 1000
-- The window of writes that a crash or failover may lose.
local LOST_MS = 3000
-- The default lease, used if no holder's lease is known.
local LEASE_MS = 15000
-- Tokens keep increasing even if the clock of a promoted replica is behind by this much.
local BEHIND_US = 60000000

local function is_owned(t) return t.kept and not t.together end

local function read_ticket(ticket)
  return HMGET(
    KEY.lockTicket(ticket),
    TICKET.lock,
    TICKET.mode,
    TICKET.instance,
    TICKET.task,
    TICKET.priority,
    TICKET.began,
    TICKET.within,
    TICKET.ttl,
    TICKET.token,
    TICKET.held_at,
    TICKET.ends_at,
    TICKET.forced,
    TICKET.together,
    TICKET.recovery,
    TICKET.kept,
    TICKET.wait_ends_at,
    TICKET.ended,
    TICKET.route,
    TICKET.position,
    TICKET.invited_at,
    TICKET.refusals,
    TICKET.asked_at,
    TICKET.reserved_at,
    TICKET.reservations
  )
end

-- Issues tokens and queue positions. Based on the time, so that they keep increasing even if Redis loses recent writes.
local function next_number()
  local number = digits(math.max((tonumber(redis.call('GET', KEY.lockNumber) or '') or 0) + 1, now_us))
  redis.call('SET', KEY.lockNumber, number)
  return number
end

-- A crash or failover may lose the last second of writes, including grants. Both change the replication id, which
-- starts a recovery: for one lease, no new lock is granted. During that time each holder either confirms its locks
-- (regain.lua) or stops. Unconfirmed tickets are then dropped.
local recovery

-- `since`: ms when Redis may have lost writes. `lease_ms`: the caller's lease | nil
local function begin_recovery(since, lease_ms)
  local lease = math.max(recovery.lease, tonumber(lease_ms or '') or 0)
  if lease == 0 then lease = LEASE_MS end
  recovery.number, recovery.lease = recovery.number + 1, 0
  recovery.ends_at = math.max(recovery.ends_at, since + lease)
  redis.call(
    'HSET',
    KEY.lockRecovery,
    RECOVERY.number,
    recovery.number,
    RECOVERY.ends_at,
    digits(recovery.ends_at),
    RECOVERY.lease,
    0
  )
  local number = tonumber(redis.call('GET', KEY.lockNumber) or '') or 0
  redis.call('SET', KEY.lockNumber, digits(math.max(number, now_us) + BEHIND_US))
end

-- Detects a restart on servers whose scripts may not call INFO. Lua objects keep their addresses while a process runs,
-- and the operating system randomizes addresses for each process.
local function compare_interpreter(lease_ms)
  local interpreter = tostring(redis) .. tostring(redis.call)
  local before = redis.call('HGET', KEY.lockRecovery, RECOVERY.interpreter)
  if before == interpreter then return end
  redis.call('HSET', KEY.lockRecovery, RECOVERY.interpreter, interpreter)
  if before then begin_recovery(now, lease_ms) end
end

-- -> { number, ends_at, lease }; starts a recovery if the Redis server has changed
local function read_recovery(lease_ms)
  if recovery then return recovery end
  recovery = { number = 0, ends_at = 0, lease = math.huge }
  local info = redis.pcall('INFO', 'replication')
  local stored = redis.call(
    'HMGET',
    KEY.lockRecovery,
    RECOVERY.history,
    RECOVERY.number,
    RECOVERY.ends_at,
    RECOVERY.lease,
    RECOVERY.seen_at
  )
  recovery.number, recovery.ends_at = tonumber(stored[2] or '') or 0, tonumber(stored[3] or '') or 0
  recovery.lease = tonumber(stored[4] or '') or 0
  local seen_at = tonumber(stored[5] or '') or 0
  if now - seen_at >= 1000 then redis.call('HSET', KEY.lockRecovery, RECOVERY.seen_at, digits(now)) end
  if type(info) ~= 'string' then
    compare_interpreter(lease_ms)
    return recovery
  end
  -- Faster than a pattern.
  local _, at = string.find(info, 'master_replid:', 1, true)
  local history = at and string.sub(info, at + 1, at + 40) or ''
  if stored[1] == history then return recovery end

  local process = string.match(redis.call('INFO', 'server'), 'run_id:(%w+)') or ''
  local is_same = redis.call('HGET', KEY.lockRecovery, RECOVERY.process) == process
  -- A promoted replica keeps the previous primary's id as master_replid2.
  local took_over = string.find(info, 'master_replid2:0*[1-9a-f]')
  redis.call('HSET', KEY.lockRecovery, RECOVERY.history, history, RECOVERY.process, process)
  -- The id also changes when the first replica connects, or an hour after the last one disconnects.
  if stored[1] and (took_over or not is_same) then
    -- If Redis was down for longer than a lease, all holders have stopped. Another host's clock may differ.
    begin_recovery(took_over and now or math.min(now, seen_at + LOST_MS), lease_ms)
  end
  return recovery
end

-- The longest lease determines how long a recovery takes.
local function record_lease(lease_ms)
  if tonumber(lease_ms) > read_recovery(lease_ms).lease then
    recovery.lease = tonumber(lease_ms)
    redis.call('HSET', KEY.lockRecovery, RECOVERY.lease, lease_ms)
  end
end

-- Whether grants are paused.
local function is_recovering() return read_recovery().ends_at > now end

-- Whether a ticket predates the last recovery and its instance has not confirmed it. Tasks are repaired separately
-- (rewind.ts, lost-claims.ts). Task-owned tickets store no recovery number, because the task may be suspended.
local function is_unconfirmed(t) return not t.together and t.recovery and tonumber(t.recovery) < read_recovery().number end

-- ms when the lease of an instance expires | 0
local function lease_end_of(instance) return tonumber(redis.call('ZSCORE', KEY.instances, instance) or '') or 0 end

local function notify_instance(instance, notice) redis.call('PUBLISH', KEY.lockChannel(instance), cjson.encode(notice)) end

-- A task with many waits reads only the tickets in its log of ends (follow.lua), and does not list the others again
-- when it suspends. So a ticket also leaves the targets of a running task, as in target_ended (suspended.lua).
local function log_ticket(task, ticket, at)
  local log, target = KEY.endLog(task), encode_target('lock', ticket)
  if redis.call('EXISTS', log) ~= 1 then return end
  redis.call('RPUSH', log, encode_end(at, target))
  if redis.call('HGET', KEY.task(task), TASK.state) == 'running' then redis.call('SREM', KEY.open(task), target) end
end

-- Notifies the owner of a ticket. If that is a suspended task, a manager resumes it (suspended.lua). `at`: when the
-- ticket was granted or ended.
local function notify_owner(t, notice, at)
  notify_instance(t.instance, notice)
  if not is_owned(t) then return end
  redis.call('ZADD', KEY.suspended, 'XX', digits(now), t.task)
  log_ticket(t.task, notice.ticket, at)
end

-- Changes the revision that tasks with many locks poll (revision.lua).
local function count_revocation() redis.call('HINCRBY', KEY.lockRecovery, RECOVERY.revoked, 1) end

local function schedule_check(lock) redis.call('ZADD', KEY.lockChecks, 'NX', digits(now + CHECK_MS), lock) end

local function leave_wait_queue(ticket, t)
  redis.call('ZREM', KEY.lockLine(t.lock), ticket)
  if redis.call('EXISTS', KEY.lockLine(t.lock)) == 0 then redis.call('ZREM', KEY.lockChecks, t.lock) end
  if t.wait_ends_at then redis.call('ZREM', KEY.lockEnds, ticket) end
  for outer in string.gmatch(t.within or '', '%S+') do
    redis.call('SREM', KEY.lockInner(outer), ticket)
  end
end

-- Requires the token in the ticket's hash. -> expiry or ''
local function add_holder(ticket, t, token)
  redis.call('ZADD', KEY.lock(t.lock), token, ticket)
  redis.call('ZADD', KEY.locks, 0, t.lock)
  if not t.ttl then return '' end
  local ends_at = t.ends_at or digits(now + t.ttl)
  redis.call('HSET', KEY.lockTicket(ticket), TICKET.ends_at, ends_at)
  redis.call('ZADD', KEY.lockEnds, ends_at + EXPIRED_MS, ticket)
  return ends_at
end

-- -> token, expiry or ''
local function grant_lock(ticket, t)
  local token = next_number()
  redis.call('HSET', KEY.lockTicket(ticket), TICKET.token, token, TICKET.held_at, digits(now))
  return token, add_holder(ticket, t, token)
end

-- Grants a waiting ticket, removes it from the wait queue, and notifies its owner.
local function grant_waiting(ticket, t)
  leave_wait_queue(ticket, t)
  local token, ends_at = grant_lock(ticket, t)
  notify_owner(t, { kind = 'held', ticket = ticket, token = token, ends_at = ends_at }, digits(now))
  return token, ends_at
end

local function forget_ticket(ticket, t)
  if t.token then
    redis.call('ZREM', KEY.lock(t.lock), ticket)
  else
    leave_wait_queue(ticket, t)
  end
  redis.call('DEL', KEY.lockTicket(ticket), KEY.lockInner(ticket))
  if t.ttl or t.forced then redis.call('ZREM', KEY.lockEnds, ticket) end
  if is_owned(t) then
    redis.call('SREM', KEY.locksOfTask(t.task), ticket)
  elseif not t.together then
    local of_instance = KEY.locksOf(t.instance)
    redis.call('SREM', of_instance, ticket)
    if redis.call('EXISTS', of_instance) == 0 then redis.call('ZREM', KEY.lockInstances, t.instance) end
  end
  if redis.call('EXISTS', KEY.lock(t.lock)) == 0 then redis.call('ZREM', KEY.locks, t.lock) end
end

local function has_waited_too_long(t) return not t.token and t.wait_ends_at and tonumber(t.wait_ends_at) <= now end

-- Revokes a ticket's lock or queue position. The owning task may be suspended, so the reason stays stored until the
-- task releases the ticket. `why`: a TicketEnd (store.ts).
local function end_ticket(ticket, t, why)
  forget_ticket(ticket, t)
  if not is_owned(t) then return end
  if t.forced then count_revocation() end
  local at = has_waited_too_long(t) and t.wait_ends_at or digits(now)
  redis.call('HSET', KEY.lockTicket(ticket), TICKET.ended, t.ended or cjson.encode(why), TICKET.ended_at, at)
  redis.call('SADD', KEY.locksOfTask(t.task), ticket)
  notify_owner(t, { kind = 'ended', ticket = ticket }, at)
end

-- Whether `mode` is compatible with the current holders of a lock.
local function is_compatible(lock, mode)
  while true do
    local ticket = redis.call('ZRANGE', KEY.lock(lock), 0, 0)[1]
    if not ticket then return true end
    local holder = HMGET(KEY.lockTicket(ticket), TICKET.mode, TICKET.together, TICKET.recovery)
    if not is_unconfirmed(holder) then return mode == 'shared' and holder.mode == 'shared' end
    forget_ticket(ticket, read_ticket(ticket))
  end
end

-- -> the ticket of the task that holds a lock only as an invitation | nil
local function invited_holder(lock)
  local ticket = redis.call('ZRANGE', KEY.lock(lock), 0, 0)[1]
  local t = ticket and read_ticket(ticket)
  return t and t.invited_at and t.instance == '' and not t.kept and not t.forced and t or nil
end

local function has_lapsed(t) return t.invited_at + INVITATION_MS * 4 ^ math.min(t.refusals, MAX_REFUSALS) <= now end

-- Adds the routes whose tasks the same agents take after one on `route` to the set `absent`: that route, and those of
-- its less urgent classes. -> the set
local function pass_over(absent, route)
  for class = tonumber(string.sub(route, 1, 1)), 3 do
    absent[class .. string.sub(route, 2)] = true
  end
  return absent
end

-- -> the set of routes that cannot take a lock from its invited task | nil unless that invitation has lapsed
local function lapsed_routes(holder) return holder and has_lapsed(holder) and pass_over({}, holder.route) end

-- Whether a request can have its lock, if need be from an invited task.
local function is_available(t)
  if is_compatible(t.lock, t.mode) then return true end
  local holder = invited_holder(t.lock)
  if not holder then return false end
  local lapsed = lapsed_routes(holder)
  return t.route and tonumber(t.position) < tonumber(holder.position) or lapsed and not lapsed[t.route]
end

-- Returns all tickets of a lock's invited task to their wait queues. A manager grants the other locks.
local function revoke_invitation(lock)
  local holder = invited_holder(lock)
  for ticket in string.gmatch(holder and holder.together or '', '%S+') do
    local t = read_ticket(ticket)
    if t.lock then
      redis.call('HDEL', KEY.lockTicket(ticket), TICKET.token, TICKET.held_at)
      redis.call('ZREM', KEY.lock(t.lock), ticket)
      redis.call('ZREM', KEY.locks, t.lock)
      redis.call('ZADD', KEY.lockLine(t.lock), t.position, ticket)
      schedule_check(t.lock)
    end
  end
end

-- Counts a grant to the waiter at `position` against the first waiter of each less urgent class.
local function count_overtaking(lock, position)
  local queue = KEY.lockLine(lock)
  for class = 1, 3 do
    local from = now_us + (class - 2.5) * CLASS_US
    local first = position < from
      and redis.call('ZRANGEBYSCORE', queue, digits(from), digits(from + CLASS_US), 'LIMIT', 0, 1)[1]
    if first and redis.call('HINCRBY', KEY.lockTicket(first), TICKET.overtaken, 1) >= class * MAX_OVERTAKEN then
      local front = digits(tonumber(redis.call('ZSCORE', queue, first)) - (class + 1) * CLASS_US)
      redis.call('ZADD', queue, front, first)
      redis.call('HSET', KEY.lockTicket(first), TICKET.position, front)
    end
  end
end

local function is_reserving(t)
  return t.reserved_at
    and not t.invited_at
    and now < t.reserved_at + RESERVATION_MS * 4 ^ math.min(t.reservations - 1, MAX_RESERVATION_GROWTH)
end

-- For a waiting task with several locks. `awaited`: the set of locks that earlier tasks in the same queue lack; this
-- function adds to it. Only the first task that lacks a lock reserves, so that a backlog keeps no lock idle for longer.
-- -> whether the task reserves its locks; and if not, whether it lacks any
local function reserve(t, awaited)
  local may_begin, lacks_any = true, false
  for ticket in string.gmatch(t.together, '%S+') do
    local needed = read_ticket(ticket)
    if not is_available(needed) then
      local held_at =
        redis.call('HGET', KEY.lockTicket(redis.call('ZRANGE', KEY.lock(needed.lock), 0, 0)[1]), TICKET.held_at)
      may_begin = may_begin
        and not awaited[needed.lock]
        and (tonumber(held_at) or 0) > tonumber(t.reserved_at or t.asked_at or now)
      awaited[needed.lock], lacks_any = true, true
    end
  end
  if is_reserving(t) then return true end
  if not (may_begin and lacks_any) then return false, lacks_any end
  for ticket in string.gmatch(t.together, '%S+') do
    redis.call(
      'HSET',
      KEY.lockTicket(ticket),
      TICKET.reserved_at,
      digits(now),
      TICKET.reservations,
      (t.reservations or 0) + 1
    )
  end
  return true
end

local function is_one_of_several(t) return t.together and string.find(t.together, ' ', 1, true) end

-- Whether a waiter ahead of a task's ticket has precedence, as admit_waiting would find. Of two tasks that could have all
-- their locks, the older one has it, since each may be ahead in one queue.
local function must_yield(ticket, t)
  local rank = redis.call('ZRANK', KEY.lockLine(t.lock), ticket) or 0
  local absent, awaited = lapsed_routes(invited_holder(t.lock)) or {}, {}
  for _, name in
    ipairs(rank > 0 and redis.call('ZRANGE', KEY.lockLine(t.lock), 0, math.min(rank, MAX_PASSED) - 1) or {})
  do
    local other = read_ticket(name)
    if other.route and (other.invited_at or absent[other.route]) then
      pass_over(absent, other.route)
    elseif not is_one_of_several(other) then
      return true
    else
      local is_reserved, lacks_any = reserve(other, awaited)
      if is_reserved or not lacks_any and tonumber(other.asked_at) < tonumber(t.asked_at) then return true end
    end
  end
  return false
end

-- Grants a task all its locks, or none if any is unavailable. `together`: its tickets. `lock`: where it has its turn.
-- -> whether it did; and if not, the first lock that is unavailable | nil
local function grant_together(task, together, lock)
  local tickets = {}
  for ticket in string.gmatch(together, '%S+') do
    local t = read_ticket(ticket)
    if not is_available(t) then return false, t.lock end
    tickets[ticket] = t
  end
  for ticket in string.gmatch(together, '%S+') do
    if tickets[ticket].lock ~= lock and must_yield(ticket, tickets[ticket]) then return false end
  end
  for ticket in string.gmatch(together, '%S+') do
    revoke_invitation(tickets[ticket].lock)
    leave_wait_queue(ticket, tickets[ticket])
    grant_lock(ticket, tickets[ticket])
  end
  redis.call('ZADD', KEY.unlocked, now, task)
  has_unlocked = true
  return true
end

-- Grants a lock to the next waiters, unless a recovery is in progress. Drops waiters whose lease has expired. A task
-- that is also waiting for another lock or for its agents does not block the queue, unless it has reserved the lock.
-- `route`: the caller has only added a ticket on this route, so the search ends if that route is passed over.
-- -> whether more waiters may be admitted by another call
--    true if no waiter has precedence over a new request
--    then true if the lock is reserved, which gives precedence over a request that is not nested
local function admit_waiting(lock, route)
  local passed, granted, left, absent = 0, 0, MAX_GRANTS, {}
  -- The result of lapsed_routes, or false. nil: not read yet.
  local lapsed
  local is_reserved, awaited = false, {}
  while left > 0 and passed < MAX_PASSED do
    left = left - 1
    local ticket, position = unpack(redis.call('ZRANGE', KEY.lockLine(lock), passed, passed, 'WITHSCORES'))
    if not ticket then return false, true, is_reserved end
    if is_recovering() then return false end
    local t = read_ticket(ticket)
    if lapsed == nil then lapsed = lapsed_routes(invited_holder(lock)) or false end
    if t.route and (t.invited_at or absent[t.route] or lapsed and lapsed[t.route]) then
      if t.route == route or not (lapsed or is_compatible(lock, 'shared')) then return false end
      pass_over(absent, t.route)
      passed, left = passed + 1, left + 1
    elseif is_reserved and (t.within or '') == '' then
      passed, left = passed + 1, left + 1
    elseif t.together then
      local is_granted, lacking = grant_together(t.task, t.together, lock)
      if is_granted then
        count_overtaking(lock, tonumber(position))
        granted, lapsed = granted + 1, false
      elseif is_one_of_several(t) then
        -- The lock is held exclusively, so no later waiter can be granted it either.
        if not (lapsed or is_compatible(lock, 'shared')) then return granted > 0 end
        -- A backlog for the same locks costs no further reads.
        if awaited[lacking or ''] then
          is_reserved = is_reserving(t)
        else
          is_reserved = reserve(t, awaited)
        end
        passed, left = passed + 1, left + 1
      else
        return false
      end
    elseif has_waited_too_long(t) then
      end_ticket(ticket, t, { cause = 'timeout' })
    elseif not t.kept and (lease_end_of(t.instance) <= now or is_unconfirmed(t)) then
      forget_ticket(ticket, t)
    elseif is_available(t) then
      revoke_invitation(lock)
      grant_waiting(ticket, t)
      count_overtaking(lock, tonumber(position))
      granted, lapsed = granted + 1, false
    else
      return false
    end
  end
  return granted > 0
end

-- Whether any waiter has precedence over a new request.
local function has_prior_waiter(lock)
  for _, ticket in ipairs(redis.call('ZRANGE', KEY.lockLine(lock), 0, MAX_PASSED - 1)) do
    local together = redis.call('HGET', KEY.lockTicket(ticket), TICKET.together)
    if not together or not string.find(together, ' ', 1, true) then return true end
  end
  return false
end

-- Releases task-owned tickets. If more waiters can be admitted than one call allows, check.lua continues.
local function release_owned(task, tickets)
  local freed = {}
  for _, ticket in ipairs(tickets) do
    if redis.call('SREM', KEY.locksOfTask(task), ticket) == 1 then
      local t = read_ticket(ticket)
      if t.lock then
        forget_ticket(ticket, t)
        freed[#freed + 1] = t.lock
      else
        redis.call('DEL', KEY.lockTicket(ticket))
      end
    end
  end
  for _, lock in ipairs(freed) do
    admit_waiting(lock)
  end
end

local function owned_by(task)
  local tickets = redis.call('SMEMBERS', KEY.locksOfTask(task))
  table.sort(tickets)
  return tickets
end

-- The limit of lockNames in tasks/contract.ts.
local MAX_TASK_LOCKS = 100

-- The tickets for the locks that a task needs to start, separated by spaces. Any of them may have been force-released.
local function declared_by(task)
  for n = 1, MAX_TASK_LOCKS do
    local together = redis.call('HGET', KEY.lockTicket(task .. '#' .. n), TICKET.together)
    if together then return together end
  end
  return ''
end

-- Marks the locks that a task took before it was dispatched as kept across its attempts.
local function keep_task_locks(task)
  for ticket in string.gmatch(redis.call('HGET', KEY.lockTicket(task .. '#1'), TICKET.together) or '', '%S+') do
    if redis.call('HEXISTS', KEY.lockTicket(ticket), TICKET.token) == 1 then
      redis.call('HSET', KEY.lockTicket(ticket), TICKET.kept, 1)
    end
  end
end

-- Describes a holder or waiter for error messages.
local function party_of(t) return { lock = t.lock, mode = t.mode, instance = t.instance, task = t.task or nil } end
