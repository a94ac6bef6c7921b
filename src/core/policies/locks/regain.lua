#!lua flags=allow-oom
-- A holder confirms a lock that Redis has lost or not yet confirmed. The grant is restored if a recovery is in progress
-- and the lock was not granted to another caller later.
--
-- ARGV[3..]; '' for an absent value:
--   ticket, lock, mode, instance, lease_ms, task, priority, began, ttl, waits, within: as for acquire.lua
--   token
--   ends_at: ms
-- Reply: 1 | 0: the lock is lost

-- @include common
-- @include locks
-- @include lease

local ticket, lock, mode, instance, lease_ms, task, priority, began, ttl, _, within, token, ends_at =
  unpack(ARGV, 3, 15)
if not renew_lease(instance, lease_ms) then return 0 end
record_lease(lease_ms)
local t = read_ticket(ticket)
if t.token == token and not is_unconfirmed(t) then return 1 end
if tonumber(token) > (tonumber(redis.call('GET', KEY.lockNumber) or '') or 0) then
  -- Redis has no record of issuing this token: it was flushed, or lost data without a change of its ids.
  redis.call('SET', KEY.lockNumber, token)
  begin_recovery(now, lease_ms)
end
if not is_recovering() or t.forced or ends_at ~= '' and tonumber(ends_at) <= now then return 0 end

-- A later holder wins. An earlier holder must have released the lock before the caller was granted it.
local earlier = {}
local holders = redis.call('ZRANGE', KEY.lock(lock), 0, -1, 'WITHSCORES')
for i = 1, #holders, 2 do
  local other = read_ticket(holders[i])
  if holders[i] ~= ticket and (mode == 'exclusive' or other.mode == 'exclusive') then
    if tonumber(holders[i + 1]) > tonumber(token) then return 0 end
    earlier[holders[i]] = other
  end
end
for other, its in pairs(earlier) do
  forget_ticket(other, its)
end
if t.lock and not t.token then leave_wait_queue(ticket, t) end
store_ticket(ticket, {
  lock = lock,
  mode = mode,
  instance = instance,
  task = task ~= '' and task,
  priority = priority,
  began = began ~= '' and began or digits(now),
  within = within,
  ttl = ttl ~= '' and ttl,
  ends_at = ends_at ~= '' and ends_at,
}, token)
return 1
