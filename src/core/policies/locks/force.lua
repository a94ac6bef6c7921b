#!lua flags=allow-oom
-- Force-releases locks. The holders are notified first. A lock is granted again when its holder releases it, or after a
-- grace period.
--
-- ARGV[3..]:
--   by, reason: the actor and the reason
--   grace period in ms
--   what: "lock" | "task" | "instances"
--   the lock name; or the task, and the instances that may hold locks for it; or the instances
-- Reply, per holding ticket: lock, mode, instance, task or '', token, time of the grant in ms

-- @include common
-- @include locks

local by, reason, after_ms, what = unpack(ARGV, 3, 6)
local subject = ARGV[7]
local tickets = {}
if what == 'lock' then
  tickets = redis.call('ZRANGE', KEY.lock(subject), 0, -1)
else
  -- Task tickets are not listed under an instance's lease.
  local tasks = what == 'task' and { subject } or {}
  if what == 'instances' then
    for i = 7, #ARGV do
      local instance = ARGV[i]
      for _, task in ipairs(redis.call('SMEMBERS', KEY.held(instance))) do
        tasks[#tasks + 1] = task
      end
    end
  end
  for _, task in ipairs(tasks) do
    for ticket in string.gmatch(declared_by(task), '%S+') do
      tickets[#tickets + 1] = ticket
    end
    for _, ticket in ipairs(owned_by(task)) do
      tickets[#tickets + 1] = ticket
    end
  end
  for i = what == 'task' and 8 or 7, #ARGV do
    local instance = ARGV[i]
    for _, ticket in ipairs(redis.call('SMEMBERS', KEY.locksOf(instance))) do
      tickets[#tickets + 1] = ticket
    end
  end
end
local reply = {}
for _, ticket in ipairs(tickets) do
  local t = read_ticket(ticket)
  if t.token and (what ~= 'task' or t.task == subject) then
    redis.call('HSET', KEY.lockTicket(ticket), TICKET.forced, 1)
    if is_owned(t) then
      local why = cjson.encode({ cause = 'forced', by = by, reason = reason })
      redis.call('HSET', KEY.lockTicket(ticket), TICKET.ended, why)
      count_revocation()
    end
    redis.call('ZADD', KEY.lockEnds, 'LT', digits(now + after_ms), ticket)
    notify_instance(t.instance, { kind = 'forced', ticket = ticket, lock = t.lock, by = by, reason = reason })
    for _, value in ipairs({ t.lock, t.mode, t.instance, t.task or '', t.token, t.held_at }) do
      reply[#reply + 1] = value
    end
  end
end
return reply
