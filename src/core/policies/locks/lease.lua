-- The lease of an instance, which also covers its locks.

-- @include common
-- @include locks
-- @include core/registry/instance-codec

-- Renews the lease, unless the agent was declared dead and must rejoin first. -> whether the instance has a lease
local function renew_lease(instance, lease_ms)
  local GIVEN_UP = 2
  local is_agent = redis.call('HEXISTS', KEY.owners, instance) == 1
  local lease_end = lease_end_of(instance)
  -- A request of an HTTP agent may still be waiting for a lock after the registry has removed the agent.
  local is_http = is_http_agent(instance)
  if (is_agent or is_http) and lease_end <= GIVEN_UP then return false end
  redis.call('ZADD', KEY.instances, digits(now + lease_ms), instance)
  return true
end

-- Stores a new ticket. `t`: the fields as read_ticket returns them. `token`: set if the ticket holds its lock.
local function store_ticket(ticket, t, token)
  local at = digits(now)
  local fields = {
    TICKET.lock,
    t.lock,
    TICKET.mode,
    t.mode,
    TICKET.instance,
    t.instance,
    TICKET.priority,
    t.priority,
    TICKET.began,
    t.began,
    TICKET.asked_at,
    at,
    TICKET.within,
    t.within,
  }
  local function add(name, value)
    fields[#fields + 1] = name
    fields[#fields + 1] = value
  end
  if t.task then add(TICKET.task, t.task) end
  if t.ttl then add(TICKET.ttl, t.ttl) end
  if t.wait_ends_at then add(TICKET.wait_ends_at, t.wait_ends_at) end
  if t.kept then
    add(TICKET.kept, 1)
  else
    add(TICKET.recovery, recovery.number)
  end
  if token then
    add(TICKET.token, token)
    add(TICKET.held_at, at)
  end
  redis.call('HSET', KEY.lockTicket(ticket), unpack(fields))
  if t.kept then
    redis.call('SADD', KEY.locksOfTask(t.task), ticket)
  else
    redis.call('SADD', KEY.locksOf(t.instance), ticket)
    redis.call('ZADD', KEY.lockInstances, 'NX', 0, t.instance)
  end
  return token and add_holder(ticket, t, token)
end
