-- Detects and resolves deadlocks between lock requests.
--
-- A waiting ticket waits for every holder of its lock: it conflicts with them, or with an earlier waiter that does. A
-- held ticket is not released before its holder's nested requests (`lock-inner`) finish. A new wait therefore closes a
-- cycle if these edges lead from it to a ticket that its own caller holds.

-- @include locks
-- @include lease

-- -> list of waiting tickets, each for a lock that the next one's caller holds | nil
local function find_cycle(ticket, t)
  local own, seen = {}, {}
  for outer in string.gmatch(t.within, '%S+') do
    own[outer] = true
  end
  local waits, i = { { ticket = ticket, t = t } }, 1
  while waits[i] do
    local wait = waits[i]
    if not seen[wait.t.lock] then
      seen[wait.t.lock] = true
      for _, holder in ipairs(redis.call('ZRANGE', KEY.lock(wait.t.lock), 0, -1)) do
        if own[holder] then
          local cycle = {}
          while wait do
            table.insert(cycle, 1, wait)
            wait = wait.from
          end
          return cycle
        end
        local inner = redis.call('SMEMBERS', KEY.lockInner(holder))
        table.sort(inner)
        for _, next_ticket in ipairs(inner) do
          waits[#waits + 1] = { ticket = next_ticket, t = read_ticket(next_ticket), from = wait }
        end
      end
    end
    i = i + 1
  end
end

local function describe_cycle(cycle)
  local parties = {}
  for i, wait in ipairs(cycle) do
    parties[i] = party_of(wait.t)
  end
  return parties
end

-- The victim is the waiter with the lowest priority, then the latest start of work, then the latest request.
local function choose_victim(cycle)
  local function rank(wait)
    return {
      tonumber(wait.t.priority),
      tonumber(wait.t.began),
      tonumber(redis.call('ZSCORE', KEY.lockLine(wait.t.lock), wait.ticket)),
    }
  end
  local victim, worst = cycle[1], rank(cycle[1])
  for i = 2, #cycle do
    local other = rank(cycle[i])
    for n = 1, 3 do
      if other[n] ~= worst[n] then
        if other[n] > worst[n] then
          victim, worst = cycle[i], other
        end
        break
      end
    end
  end
  return victim
end

-- Resolves the cycles that a new waiter closes.
-- -> nil: the ticket waits
--    'held', token, expiry or ''
--    'deadlock', the cycle: the ticket was deleted
local function resolve_cycles(ticket, t)
  while true do
    -- Another waiter was the victim, and the wait queue advanced.
    local now_held = HMGET(KEY.lockTicket(ticket), TICKET.token, TICKET.ends_at)
    if now_held.token then return 'held', now_held.token, now_held.ends_at or '' end
    local cycle = find_cycle(ticket, t)
    if not cycle then return nil end
    local passing
    for _, wait in ipairs(cycle) do
      if not passing and is_compatible(wait.t.lock, wait.t.mode) then passing = wait end
    end
    if passing then
      grant_waiting(passing.ticket, passing.t)
    else
      local victim, parties = choose_victim(cycle), describe_cycle(cycle)
      end_ticket(victim.ticket, victim.t, { cause = 'deadlock', circle = parties })
      admit_waiting(victim.t.lock)
      if victim.ticket == ticket then return 'deadlock', parties end
      if not victim.t.kept then
        notify_instance(victim.t.instance, { kind = 'deadlock', ticket = victim.ticket, circle = parties })
      end
    end
  end
end

-- Whether the caller of a new ticket already holds the lock.
local function is_reentrant(t)
  for outer in string.gmatch(t.within, '%S+') do
    if redis.call('ZSCORE', KEY.lock(t.lock), outer) then return true end
  end
  return false
end

-- Whether a new ticket can be granted immediately. If so, the caller must grant it.
local function is_free_for(t)
  local _, is_next, is_reserved = admit_waiting(t.lock)
  if is_reserved and t.within == '' then return false end
  local is_free = not is_recovering() and is_available(t) and (is_next or not has_prior_waiter(t.lock))
  if is_free then revoke_invitation(t.lock) end
  return is_free
end

-- Appends a new ticket to its lock's wait queue. Returns the same as resolve_cycles.
local function enqueue(ticket, t)
  store_ticket(ticket, t)
  redis.call('ZADD', KEY.lockLine(t.lock), next_number(), ticket)
  if t.wait_ends_at then redis.call('ZADD', KEY.lockEnds, t.wait_ends_at, ticket) end
  schedule_check(t.lock)
  for outer in string.gmatch(t.within, '%S+') do
    redis.call('SADD', KEY.lockInner(outer), ticket)
  end
  -- During a recovery the holders are not known. Managers find such a deadlock later.
  if t.within ~= '' and not is_recovering() then return resolve_cycles(ticket, t) end
end
