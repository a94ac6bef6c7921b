#!lua
-- Asks for a lock.
--
-- ARGV[3..]; '' where there is none:
--   ticket
--   lock
--   mode: "exclusive" | "shared"
--   instance
--   lease_ms: its lease is renewed for so long
--   task
--   priority: its class
--   began: ms since when the caller has been at work
--   ttl: ms after which the lock ends
--   waits: 1 | 0: only if it is free now
--   within: tickets that the caller holds meanwhile, separated by spaces
-- Reply: ms it is now, then
--   "held", token, ms when it ends or ''
--   "waits", the same
--   "busy", ms until when nobody gets a lock after Redis may have forgotten some, or ''
--   "deadlock", JSON of the circle
--   "no_lease"
local ticket, lock, mode, instance, lease_ms, task, priority, began, ttl, waits, within = unpack(ARGV, 3, 13)
local at = whole(now)

if not renew_lease(instance, lease_ms) then return { at, 'no_lease' } end
note_lease(lease_ms)
-- The answer to this question was lost, and it comes again.
local earlier = redis.call('EXISTS', ticket_key(ticket)) == 1 and read_ticket(ticket) or {}
if earlier.lock and is_unconfirmed(earlier) then
  -- Others may have the lock since.
  forget_ticket(ticket, earlier)
  earlier = {}
end
local recovers_at = is_recovering() and whole(recovery.ends_at) or ''
if earlier.token then return { at, 'held', earlier.token, earlier.ends_at or '' } end
if earlier.lock then return { at, 'waits', recovers_at } end

local outermost = string.match(within, '%S+')
local t = {
  lock = lock,
  mode = mode,
  instance = instance,
  task = task ~= '' and task,
  priority = priority,
  began = outermost and redis.call('HGET', ticket_key(outermost), TICKET.began) or began ~= '' and began or at,
  within = within,
  ttl = ttl ~= '' and ttl,
}
if is_reentrant(t) then return { at, 'deadlock', cjson.encode({ party_of(t) }) } end

local is_free = is_free_for(t)
if not is_free and waits == '0' then return { at, 'busy', recovers_at } end
-- Circles cannot be found now. The caller finds no ticket when it looks, and asks again.
if outermost and recovers_at ~= '' then return { at, 'waits', recovers_at } end

if is_free then
  local token = next_number()
  return { at, 'held', token, store_ticket(ticket, t, token) }
end

local outcome, answer, ends_at = enqueue(ticket, t)
if outcome == 'held' then return { at, 'held', answer, ends_at } end
if outcome == 'deadlock' then return { at, 'deadlock', cjson.encode(answer) } end
return { at, 'waits', recovers_at }
