#!lua flags=allow-oom
-- Visits the contended locks whose check is due. Admits leftover waiters, because a suspended task does not poll.
--
-- ARGV[3]: the maximum number of locks to visit
-- Reply: the locks that a task holds across attempts, and that may therefore be part of a deadlock

-- @include common
-- @include locks

local max_locks = ARGV[3]
local MAX_HOLDERS = 100
local function is_kept(lock)
  for _, ticket in ipairs(redis.call('ZRANGE', KEY.lock(lock), 0, MAX_HOLDERS - 1)) do
    if redis.call('HEXISTS', KEY.lockTicket(ticket), TICKET.kept) == 1 then return true end
  end
  return false
end

local kept = {}
if is_recovering() then return kept end
for _, lock in ipairs(redis.call('ZRANGEBYSCORE', KEY.lockChecks, '-inf', digits(now), 'LIMIT', 0, max_locks)) do
  admit_waiting(lock)
  if redis.call('EXISTS', KEY.lockLine(lock)) == 0 then
    redis.call('ZREM', KEY.lockChecks, lock)
  else
    redis.call('ZADD', KEY.lockChecks, digits(now + CHECK_MS), lock)
    if is_kept(lock) then kept[#kept + 1] = lock end
  end
end
return kept
