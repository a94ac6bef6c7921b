#!lua flags=allow-oom
-- Renews the lease of an instance and reports the state of its tickets. Also completes any pending grants.
--
-- ARGV[3..]: instance, lease in ms, tickets
-- Reply: the current time in ms, 1 | 0: the instance was declared dead; then per ticket:
--   token | "waits" | "gone": no such ticket, or held but unconfirmed since a recovery (see regain.lua)
--   expiry in ms or ''

-- @include common
-- @include locks
-- @include lease

local instance, lease_ms = ARGV[3], ARGV[4]
local reply = { digits(now), renew_lease(instance, lease_ms) and 1 or 0 }
record_lease(lease_ms)
for i = 5, #ARGV do
  local ticket = ARGV[i]
  local t = read_ticket(ticket)
  if t.lock and is_unconfirmed(t) then
    if t.token then
      t = {}
    else
      redis.call('HSET', KEY.lockTicket(ticket), TICKET.recovery, recovery.number)
    end
  end
  if t.lock and not t.token then
    admit_waiting(t.lock)
    t = read_ticket(ticket)
  end
  reply[#reply + 1] = t.token or t.lock and 'waits' or 'gone'
  reply[#reply + 1] = t.ends_at or ''
end
return reply
