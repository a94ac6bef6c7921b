#!lua flags=allow-oom
-- Requests a lock with a task-owned ticket, or reports that ticket's state. Runs even when Redis is out of memory, so
-- that a workflow can finish its section.
--
-- ARGV[3..]; '' for an absent value:
--   ticket, lock, mode, instance, lease_ms, task, priority, began, ttl, waits, within: as for acquire.lua
--   key of the task, unless it is in another partition
--   token of its attempt
--   wait_ms: the wait times out after this long
-- Reply: the current time in ms, then
--   "held", token, expiry in ms or '', time of the grant in ms
--   "waits"
--   "ended", JSON of the reason
--   "stale": the attempt has ended

-- @include common
-- @include locks
-- @include lease
-- @include deadlocks
-- @include attempt

local ticket, lock, mode, instance, lease_ms, task, priority, began, ttl, waits, within = unpack(ARGV, 3, 13)
local task_key, token, wait_ms = unpack(ARGV, 14, 16)
local at = digits(now)
if is_stale(task_key, token) then return { at, 'stale' } end
record_lease(lease_ms)

local function create()
  if task_key ~= '' then redis.call('HSET', task_key, TASK.owns_tickets, 1) end
  local outermost = string.match(within, '%S+')
  local t = {
    lock = lock,
    mode = mode,
    instance = instance,
    task = task,
    priority = priority,
    began = outermost and redis.call('HGET', KEY.lockTicket(outermost), TICKET.began) or began ~= '' and began or at,
    within = within,
    ttl = ttl ~= '' and ttl,
    kept = true,
  }
  if is_reentrant(t) then
    end_ticket(ticket, t, { cause = 'deadlock', circle = { party_of(t) } })
  elseif is_free_for(t) then
    store_ticket(ticket, t, next_number())
  elseif waits == '0' then
    end_ticket(ticket, t, { cause = 'timeout' })
  else
    t.wait_ends_at = wait_ms ~= '' and digits(now + wait_ms)
    enqueue(ticket, t)
  end
end

local t = read_ticket(ticket)
if t.lock then
  if t.instance ~= instance then redis.call('HSET', KEY.lockTicket(ticket), TICKET.instance, instance) end
  local has_expired = t.token and t.ends_at and tonumber(t.ends_at) <= now
  -- The sweeper frees the lock a little later, so that its holder stops first.
  if has_expired and not t.ended then return { at, 'ended', cjson.encode({ cause = 'expired' }) } end
  if has_waited_too_long(t) then end_ticket(ticket, t, { cause = 'timeout' }) end
  if not t.token then admit_waiting(t.lock) end
elseif not t.ended then
  create()
end
t = read_ticket(ticket)
if t.ended then return { at, 'ended', t.ended } end
return t.token and { at, 'held', t.token, t.ends_at or '', t.held_at } or { at, 'waits' }
