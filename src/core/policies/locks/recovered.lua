#!lua flags=allow-oom
-- Finishes a recovery: drops unconfirmed tickets, and grants the free locks to their waiters.
--
-- ARGV[3..]:
--   what: "locks" | "tasks" (waiting tasks)
--   cursor, initially '': the last lock visited | the number of tasks left
-- Reply: the next cursor | '' at the end; then the locks that may have more waiters to admit

-- @include common
-- @include locks

local what, from = ARGV[3], ARGV[4]
local PAGE = 50
local cursor = ''
if is_recovering() then return { cursor } end
local locks = {}
if what == 'locks' then
  locks = redis.call('ZRANGE', KEY.locks, from == '' and '-' or '(' .. from, '+', 'BYLEX', 'LIMIT', 0, PAGE)
  if #locks == PAGE then cursor = locks[PAGE] end
  for _, lock in ipairs(locks) do
    for _, ticket in ipairs(redis.call('ZRANGE', KEY.lock(lock), 0, MAX_GRANTS - 1)) do
      local t = read_ticket(ticket)
      if t.lock and is_unconfirmed(t) then forget_ticket(ticket, t) end
    end
  end
else
  -- Iterate backwards, so that concurrent removals do not skip a task.
  local LOCK_TASKS = KEY.lockTasks
  local left = from == '' and redis.call('ZCARD', LOCK_TASKS) or tonumber(from)
  local seen = {}
  for _, id in ipairs(left > 0 and redis.call('ZRANGE', LOCK_TASKS, math.max(0, left - PAGE), left - 1) or {}) do
    local first = HMGET(KEY.lockTicket(id .. '#1'), TICKET.lock, TICKET.token)
    if first.token or not first.lock then
      -- The task kept its locks and was waiting only for the recovery. If it lost one, the claim detects that.
      redis.call('ZADD', KEY.unlocked, 'NX', digits(now), id)
    elseif not seen[first.lock] then
      seen[first.lock] = true
      locks[#locks + 1] = first.lock
    end
  end
  if left > PAGE then
    cursor = digits(left - PAGE)
  else
    redis.call('HSET', KEY.lockRecovery, RECOVERY.ends_at, 0)
  end
end
local reply = { cursor }
for _, lock in ipairs(locks) do
  if admit_waiting(lock) then reply[#reply + 1] = lock end
end
return reply
