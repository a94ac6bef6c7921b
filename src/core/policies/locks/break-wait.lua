#!lua flags=allow-oom
-- Ends the wait of a deadlocked ticket. A ticket that is blocked only by the wait queue is granted its lock instead.
--
-- ARGV[3..]: ticket, description of the cycle
-- Reply: 1 | 0: the ticket is not waiting, or a recovery is in progress

-- @include common
-- @include locks

local ticket, cycle = ARGV[3], ARGV[4]
local t = read_ticket(ticket)
if not t.lock or t.token or t.together or is_recovering() then return 0 end
if is_compatible(t.lock, t.mode) then
  grant_waiting(ticket, t)
  return 1
end
end_ticket(ticket, t, { cause = 'cycle', cycle = cycle })
if not t.kept then notify_instance(t.instance, { kind = 'cycle', ticket = ticket, cycle = cycle }) end
admit_waiting(t.lock)
return 1
