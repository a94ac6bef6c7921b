#!lua flags=allow-oom
-- Releases expired locks, and all tickets of instances whose lease has expired. Ends the waits of task-owned tickets
-- that have timed out.
--
-- ARGV[3..]:
--   from: cursor in the list of instances, initially 0
--   gone_ms: how long an instance whose process is gone keeps its tickets, because it may be reconnecting
-- Reply: the next cursor | 0: done | -1: restart | -2: call recovered.lua, then restart; then per released lock:
--   lock, mode, instance, task or '', "forced" | "expired" | "agent_gone" | "lease_expired"

-- @include common
-- @include locks

local from, gone_ms = tonumber(ARGV[3]), tonumber(ARGV[4])
local MAX_INSTANCES, MAX_TICKETS = 500, 250
local GONE = 2
local DONE, RESTART, RECOVER = 0, -1, -2
local released = {}

local function reply(cursor)
  table.insert(released, 1, cursor)
  return released
end

-- An instance whose lease expired while Redis was down may be about to renew it.
if is_recovering() then return reply(DONE) end
if recovery.ends_at > 0 then return reply(RECOVER) end

local function free(ticket, cause)
  local t = read_ticket(ticket)
  -- The ticket was waiting for a lock that this call released, and was dropped.
  if not t.lock then return end
  end_ticket(ticket, t, { cause = t.token and 'expired' or 'timeout' })
  admit_waiting(t.lock)
  if not t.token then return end
  for _, value in ipairs({ t.lock, t.mode, t.instance, t.task or '', cause }) do
    released[#released + 1] = value
  end
end

if from == 0 then
  for _, ticket in ipairs(redis.call('ZRANGEBYSCORE', KEY.lockEnds, '-inf', digits(now), 'LIMIT', 0, MAX_TICKETS)) do
    free(ticket, redis.call('HGET', KEY.lockTicket(ticket), TICKET.forced) and 'forced' or 'expired')
  end
end

local instances = redis.call('ZRANGE', KEY.lockInstances, from, from + MAX_INSTANCES - 1, 'WITHSCORES')
-- Instances of this page that have moved within the list, or left it.
local moved = 0
local left = MAX_TICKETS
for i = 1, #instances, 2 do
  local instance, gone_since = instances[i], tonumber(instances[i + 1])
  local lease = lease_end_of(instance)
  if lease > now then
    if gone_since > 0 then redis.call('ZADD', KEY.lockInstances, 0, instance) end
  else
    -- 0: the instance has already been removed.
    local is_gone = lease == GONE or lease == 0
    if is_gone and gone_since == 0 then
      redis.call('ZADD', KEY.lockInstances, digits(now), instance)
      moved = moved + 1
      notify_instance(instance, { kind = 'look' })
    elseif not is_gone or now - gone_since >= gone_ms then
      local tickets = redis.call('SRANDMEMBER', KEY.locksOf(instance), left)
      table.sort(tickets)
      for _, ticket in ipairs(tickets) do
        free(ticket, is_gone and 'agent_gone' or 'lease_expired')
      end
      left, moved = left - #tickets, moved + 1
      if left <= 0 then
        -- The next call restarts from the beginning, because the list has shrunk.
        return reply(RESTART)
      end
    end
  end
end
return reply(#instances == 2 * MAX_INSTANCES and from + MAX_INSTANCES - moved or DONE)
