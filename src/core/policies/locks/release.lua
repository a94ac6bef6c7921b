#!lua flags=allow-oom
-- Releases an instance's tickets, and grants their locks to the next waiters.
--
-- ARGV[3..]: instance, tickets
-- Reply, per ticket: 1 | 0: the instance has no such ticket; then the locks that may have more waiters to admit

-- @include common
-- @include locks

local instance = ARGV[3]
local reply, more = {}, {}
for i = 4, #ARGV do
  local ticket = ARGV[i]
  local t = read_ticket(ticket)
  local is_own = t.lock and t.instance == instance
  reply[#reply + 1] = is_own and 1 or 0
  if is_own then
    forget_ticket(ticket, t)
    if admit_waiting(t.lock) then more[#more + 1] = t.lock end
  end
end
for _, lock in ipairs(more) do
  reply[#reply + 1] = lock
end
return reply
