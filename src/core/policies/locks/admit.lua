#!lua flags=allow-oom
-- Grants locks to the next waiters, after a call that reached its grant limit.
--
-- ARGV[3..]: locks
-- Reply: the locks that may have more waiters to admit

-- @include common
-- @include locks

local more = {}
for i = 3, #ARGV do
  local lock = ARGV[i]
  if admit_waiting(lock) then more[#more + 1] = lock end
end
return more
