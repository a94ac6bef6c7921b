-- Requests a lock.
--
-- ARGV[3..]; '' for an absent value:
--   ticket
--   lock
--   mode: "exclusive" | "shared"
--   instance
--   lease_ms: renews the instance's lease for this long
--   task
--   priority: the task's priority class
--   began: ms when the caller started work
--   ttl: ms after which the lock expires
--   waits: 1 | 0: fail unless the lock is free now
--   within: the tickets that the caller holds, separated by spaces
-- Reply: the current time in ms, then
--   "held", token, expiry in ms or ''
--   "waits", end of the recovery in ms or ''
--   "busy", end of the recovery in ms or ''
--   "deadlock", JSON of the cycle
--   "no_lease"

-- @include common
-- @include locks
-- @include lease
-- @include deadlocks

local ticket, lock, mode, instance, lease_ms, task, priority, began, ttl, waits, within = unpack(ARGV, 3, 13)
local at = digits(now)

if not renew_lease(instance, lease_ms) then return { at, 'no_lease' } end
record_lease(lease_ms)
-- The ticket exists if this is a retry after a lost reply.
local earlier = redis.call('EXISTS', KEY.lockTicket(ticket)) == 1 and read_ticket(ticket) or {}
if earlier.lock and is_unconfirmed(earlier) then
  -- The lock may have been granted to another caller since.
  forget_ticket(ticket, earlier)
  earlier = {}
end
local recovers_at = is_recovering() and digits(recovery.ends_at) or ''
if earlier.token then return { at, 'held', earlier.token, earlier.ends_at or '' } end
if earlier.lock then return { at, 'waits', recovers_at } end

local outermost = string.match(within, '%S+')
local t = {
  lock = lock,
  mode = mode,
  instance = instance,
  task = task ~= '' and task,
  priority = priority,
  began = outermost and redis.call('HGET', KEY.lockTicket(outermost), TICKET.began) or began ~= '' and began or at,
  within = within,
  ttl = ttl ~= '' and ttl,
}
if is_reentrant(t) then return { at, 'deadlock', cjson.encode({ party_of(t) }) } end

local is_free = is_free_for(t)
if not is_free and waits == '0' then return { at, 'busy', recovers_at } end
-- Cycles cannot be detected during a recovery. The caller's next poll finds no ticket, and it repeats the request.
if outermost and recovers_at ~= '' then return { at, 'waits', recovers_at } end

if is_free then
  local token = next_number()
  return { at, 'held', token, store_ticket(ticket, t, token) }
end

local outcome, answer, ends_at = enqueue(ticket, t)
if outcome == 'held' then return { at, 'held', answer, ends_at } end
if outcome == 'deadlock' then return { at, 'deadlock', cjson.encode(answer) } end
return { at, 'waits', recovers_at }
