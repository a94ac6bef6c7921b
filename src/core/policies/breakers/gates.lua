-- Gates: a paused capability ('paused:deploy'), the fleet-wide breaker of a capability ('capability:deploy'), and that
-- of a tenant ('tenant:deploy:acme'). A release has its own breakers ('capability:deploy/v2'). The breaker of a
-- service ('bank') is a gate for the tasks that have met its outage.
-- Suspects wait at a gate of their own (suspects.lua). A lazy module.
--
-- A task behind a closed gate is withheld. It stays ready, but has no message or list entry, and holds no lock or limit capacity.
-- It is listed under the gate, and goes through make_ready again when the gate opens.
--
-- A breaker whose probe is due is a limit of one: its ticket names the one task that may be published, and then run.
-- The ticket is void once the breaker has moved on, which it does when an agent reports the start or end of the probe.

-- @include core/queue/task/common

local NEVER = math.huge
-- A fallback: resuming a capability or changing a breaker makes the gate due immediately.
local GATE_CHECK_MS = 5000
-- While a probe is due: the interval of checks for a ticket whose task has ended or is waiting again. Likewise for seats.
local TICKET_CHECK_MS = 1000
-- The agent that a probe is addressed to may be absent, so another task is published after this time.
local ADDRESSED_MS = 5000
-- How many tasks of each class are considered as the probe.
local MAX_CANDIDATES = 2500
local GATE_BATCH_SIZE = 50
-- Moves a position ahead of all others.
local AHEAD = 1e15
-- Moves the position of a task that has failed in an outage behind all others.
local BEHIND = 4e15
-- After a probe has closed a breaker: the number of tasks to release first, which doubles at each step.
local FIRST_STEP, STEP_MS = 4, 500

local function has_withheld(gate)
  return redis.call(
    'EXISTS',
    KEY.withheld(0, gate),
    KEY.withheld(1, gate),
    KEY.withheld(2, gate),
    KEY.withheld(3, gate)
  ) > 0
end

local function read_gate(gate)
  local paused = string.match(gate, '^paused:(.*)')
  if paused then return redis.call('SISMEMBER', KEY.paused, paused) == 1 and { probe_at = NEVER } end
  local json = redis.call('SISMEMBER', KEY.openBreakers, gate) == 1 and redis.call('HGET', KEY.breakers, gate)
  if not json then return false end
  local state = cjson.decode(json)
  local probe_at = state.state == 'open' and state.tryAt or state.probe and state.probe['until']
  return { probe_at = probe_at or NEVER, max_ms = state.rules.maxOpenMs }
end

-- -> { probe_at: ms from which one task may pass, max_ms: how long that task excludes others } | false: it is open
local known = {}
local function closed(gate)
  if known[gate] == nil then known[gate] = read_gate(gate) end
  return known[gate]
end

local function is_blocking(breaker) return closed(breaker) and now < closed(breaker).probe_at end

-- Whether the agent's own breaker is open. A replica shares those of its agent, unless it is on another release.
local function blocks_agent(instance, capability)
  local name = lazy.agents.name_of(instance)
  local owner = shared_id_of(instance, name)
  if owner ~= name and has_releases() then
    local is_alike = lazy.routes.traits_of(instance).release == (lazy.routes.release_at(capability, owner) or false)
    owner = is_alike and owner or name
  end
  return owner and is_blocking(capability .. '@' .. owner)
end

local function check_later(gate) redis.call('ZADD', KEY.gates, 'NX', digits(now + GATE_CHECK_MS), gate) end
local function check_now(gate) redis.call('ZADD', KEY.gates, 'XX', NOW, gate) end

local function is_compensation(id)
  return string.find(id, '[.-]undo%-%d+$') ~= nil
    and string.find(redis.call('GET', KEY.body(id)) or '', '"parameters":{"$undo":"', 1, true) ~= nil
end

-- The closed gates of a task. Compensation is exempt from breakers: it cleans up after the failures that opened them.
local function gates_of(id, task)
  local pause, fleet = 'paused:' .. task.capability, 'capability:' .. task.capability
  if closed(pause) then return { pause } end
  local found, release = {}, has_releases() and lazy.pins.release_for(id, task)
  for _, breaker in ipairs({ fleet, task.tenant and 'tenant:' .. task.capability .. ':' .. task.tenant or nil }) do
    if closed(breaker) then found[#found + 1] = breaker end
    if release and closed(breaker .. '/' .. release) then found[#found + 1] = breaker .. '/' .. release end
  end
  if task.waits_for_breaker and closed(task.waits_for_breaker) then found[#found + 1] = task.waits_for_breaker end
  return #found > 0 and is_compensation(id) and {} or found
end

-- Tasks of one party tend to fail or be stuck together, so consecutive probes come from different parties.
local function party_of(task) return (task.assigned_to or '') .. '/' .. (task.tenant or '') end

-- -> the task that holds the ticket of a gate whose probe is due, as { id, state, priority } | nil;
--   and the party of the latest probe | nil
local function read_ticket(gate)
  local at, ends, id, party = string.match(redis.call('HGET', KEY.probes, gate) or '', '^(%d+) (%d+) (%S+) (.*)$')
  if not at or tonumber(at) < closed(gate).probe_at or tonumber(ends) <= now then return nil, party end
  local task = HMGET(KEY.task(id), TASK.state, TASK.priority, TASK.withheld_by)
  if task.state ~= 'running' and (task.state ~= 'ready' or task.withheld_by) then return nil, party end
  return { id = id, state = task.state, priority = task.priority }, party
end

local function give_ticket(gate, id, task, ms)
  redis.call('HSET', KEY.probes, gate, NOW .. ' ' .. digits(now + ms) .. ' ' .. id .. ' ' .. party_of(task))
  check_later(gate)
end

-- A P0 task may find a reserved slot while a less urgent probe is still queued.
local function yields_to(prober, class)
  return not prober or prober.state == 'ready' and tonumber(class) == 0 and tonumber(prober.priority) > 0
end

-- The task that `release` is passing through make_ready. Other tasks must not overtake those that are withheld.
local chosen

local function lets_publish(gate, id, task)
  local prober = read_ticket(gate)
  if prober and prober.id == id then return true end
  return yields_to(prober, task.priority) and (id == chosen or not has_withheld(gate))
end

-- The first claim wins, since messages from before the breaker opened may still be queued.
local function lets_start(gate, id)
  local prober = read_ticket(gate)
  return not prober or prober.id == id or prober.state ~= 'running'
end

local function first_refusing(id, task, lets_probe)
  for _, gate in ipairs(gates_of(id, task)) do
    if now < closed(gate).probe_at or not lets_probe(gate, id, task) then return gate end
  end
end

-- -> the gate that keeps the task from starting | nil
local function blocking_start(id, task) return first_refusing(id, task, lets_start) end

-- Call it for a task that starts.
local function started(id, task)
  for _, gate in ipairs(gates_of(id, task)) do
    if now >= closed(gate).probe_at and lets_start(gate, id) then give_ticket(gate, id, task, closed(gate).max_ms) end
  end
end

local function give_up_holdings(id, task, earlier)
  -- Only a task with limits records its age.
  if not task.limit and has_outdated_limits(task) then lazy.limits.apply_declared(id, task) end
  if task.limit then lazy.limits.give_up(id, task, earlier) end
  if task.locks then lazy.task_locks.end_attempt(id, task) end
  if task.listed_in then unlist(id, task) end
end

-- A running ancestor of the same capability may be a probe that waits for this task, which should be the next probe.
local function is_below_probe(task, gate)
  if not task.parent or string.find(gate, '^paused:') then return false end
  for ancestor in string.gmatch(path_of(task), '%S+') do
    local above = HMGET(KEY.task(ancestor), TASK.state, TASK.capability)
    if above.state == 'running' and above.capability == task.capability then return true end
  end
  return false
end

-- Idempotent. `task.ready_at` must be set.
local function withhold(id, task, gate)
  local is_ahead = gate ~= SUSPECTS and is_below_probe(task, gate)
  local is_behind = task.outage and gate ~= SUSPECTS and not string.find(gate, '^paused:')
  local first = task.ready_at * 1000 + (is_ahead and -AHEAD or is_behind and BEHIND or 0)
  local list = KEY.withheld(task.priority, gate)
  local earlier = redis.call('ZCOUNT', list, digits(first), digits(first + 998))
  give_up_holdings(id, task, earlier)
  task.state, task.withheld_by = 'ready', gate
  store_waiting(id, 'ready', TASK.withheld_by, gate, TASK.ready_at, task.ready_at)
  -- The ready index is only a fallback for a withheld task, so its check is deferred (rules/outbox.ts).
  redis.call('ZADD', KEY.ready(task.priority), digits(now + READY_CHECK_MS + DEFERRED_MS), id)
  -- The last three digits keep the order of tasks that became ready in the same millisecond.
  redis.call('ZADD', list, 'NX', digits(first + earlier), encode_task_entry(id, party_of(task)))
  local at = math.max(now, math.min(closed(gate) and closed(gate).probe_at or now, now + GATE_CHECK_MS))
  -- Without a delay, a suspect could bounce between the gate and an agent that may not start it.
  if gate == SUSPECTS then at = now + TICKET_CHECK_MS end
  redis.call('ZADD', KEY.gates, 'LT', digits(at), gate)
end

-- Withholds the task if it may not be published. -> whether it did
local function withholds(id, task)
  local gate = first_refusing(id, task, lets_publish)
  if gate then withhold(id, task, gate) end
  return gate ~= nil
end

-- Like withholds, but a task that may be published takes the tickets of its gates. -> whether it may be published
local function publish(id, task)
  if withholds(id, task) then return false end
  for _, gate in ipairs(gates_of(id, task)) do
    give_ticket(gate, id, task, task.assigned_to and ADDRESSED_MS or math.max(ADDRESSED_MS, closed(gate).max_ms))
  end
  return true
end

-- The task is no longer withheld. Its entry in the list of the gate becomes stale.
local function forget(id, task)
  task.withheld_by = nil
  redis.call('HDEL', KEY.task(id), TASK.withheld_by)
end

-- Removes an entry from its list, and makes its task ready unless the entry is stale.
local function release(gate, class, entry, ready)
  redis.call('ZREM', KEY.withheld(class, gate), entry)
  local id = decode_task_entry(entry)
  local task = read_task(id)
  if task.state ~= 'ready' or task.withheld_by ~= gate then return end
  redis.call('ZREM', KEY.ready(task.priority), id)
  chosen = id
  make_ready(id, ready, task)
  chosen = nil
end

-- The tasks keep their order only if all take the queue, because its messages can overtake an assignment.
-- -> the remaining budget
local function release_all(gate, budget, ready)
  local capability = string.match(gate, '^%a+:([^:/]+)')
  if capability and has_withheld(gate) then lazy.free_agents.use_queues(capability) end
  for class = 0, 3 do
    if budget <= 0 then break end
    for _, entry in ipairs(redis.call('ZRANGE', KEY.withheld(class, gate), 0, budget - 1)) do
      release(gate, class, entry, ready)
      budget = budget - 1
    end
  end
  return budget
end

-- A service that has just recovered may not bear the whole backlog. -> the remaining budget, and when to continue
local function release_step(gate, budget, ready)
  local was_probed = redis.call('HEXISTS', KEY.probes, gate) == 1
  local step = was_probed and (tonumber(redis.call('HGET', KEY.probes, '>' .. gate)) or FIRST_STEP)
  if not step or step >= budget then return release_all(gate, budget, ready), now end
  redis.call('HSET', KEY.probes, '>' .. gate, digits(step * 2))
  return budget - step + release_all(gate, step, ready), now + STEP_MS
end

-- -> the class and the entry of the task that has waited longest since it failed in an outage | nil
local function oldest_failed(gate)
  local found, oldest = {}, math.huge
  for class = 0, 3 do
    local list = KEY.withheld(class, gate)
    local entry, at = unpack(redis.call('ZRANGE', list, digits(BEHIND), '+inf', 'BYSCORE', 'LIMIT', 0, 1, 'WITHSCORES'))
    if entry and tonumber(at) < oldest then
      found, oldest = { class, entry }, tonumber(at)
    end
  end
  return unpack(found)
end

-- Releases tasks until one holds the ticket: the most urgent and oldest, but those of the latest probe's party last.
-- A task that has failed may have a bad input, so those take turns after all others, whatever their priority.
-- -> the remaining budget
local function release_probe(gate, budget, ready)
  local prober, suspect = read_ticket(gate)
  for _, takes_suspects in ipairs({ false, true }) do
    for class = 0, 3 do
      if not yields_to(prober, class) then break end
      local list, before = KEY.withheld(class, gate), '(' .. digits(BEHIND)
      for _, entry in ipairs(redis.call('ZRANGE', list, '-inf', before, 'BYSCORE', 'LIMIT', 0, MAX_CANDIDATES)) do
        if takes_suspects or select(2, decode_task_entry(entry)) ~= suspect then
          release(gate, class, entry, ready)
          budget, prober = budget - 1, read_ticket(gate)
          if budget <= 0 or not yields_to(prober, class) then return budget end
        end
      end
    end
  end
  while budget > 0 and not prober do
    local class, entry = oldest_failed(gate)
    if not entry then break end
    release(gate, class, entry, ready)
    budget, prober = budget - 1, read_ticket(gate)
  end
  return budget
end

-- The entries at the gate SUSPECTS, in the order of their turns. -> { { id, task, class, entry, position }, ... }
local function waiting_suspects()
  local found = {}
  for class = 0, 3 do
    for _, entry in ipairs(redis.call('ZRANGE', KEY.withheld(class, SUSPECTS), 0, MAX_CANDIDATES - 1)) do
      local id = decode_task_entry(entry)
      found[#found + 1] = { id = id, task = read_task(id), class = class, entry = entry, position = #found }
    end
  end
  table.sort(found, lazy.suspects.goes_before)
  return found
end

-- Releases the suspects for which a process has room. -> the remaining budget
local function release_suspects(budget, ready)
  -- Suspects with the same needs find the same processes.
  local has_no_room = {}
  for _, waiting in ipairs(waiting_suspects()) do
    if budget <= 0 then return budget end
    local id, task = waiting.id, waiting.task
    local needs = table.concat({
      task.state and waiting_route(id, task) or task.capability or '',
      task.assigned_to or '',
      task.parent or '',
      task.lost_attempts or '',
    }, ' ')
    local is_stale = task.state ~= 'ready' or task.withheld_by ~= SUSPECTS
    if is_stale or not has_no_room[needs] and lazy.suspects.may_publish(id, task) then
      release(SUSPECTS, waiting.class, waiting.entry, ready)
      budget = budget - 1
    else
      has_no_room[needs] = true
    end
  end
  return budget
end

-- Releases the tasks at the breaker of a release that go to another release by now. It reads the lists once after each
-- change of the breaker or of the ready releases, and keeps its position beside the ticket. -> the remaining budget
local function release_rerouted(gate, budget, ready)
  local capability, own = string.match(gate, '^%a+:([^:/]+).*/(.+)$')
  if not own then return budget end
  local facts = tostring(closed(gate).probe_at)
  for _, kind in ipairs(lazy.routes.ready_for(lazy.routes.needs_of_new_work(capability))) do
    local service = kind.release and lazy.routes.service_of(kind.release, capability)
    facts = facts .. (service and ',' .. service.rank .. ':' .. service.percent or ',')
  end
  local seen, class, kept = string.match(redis.call('HGET', KEY.probes, '#' .. gate) or '', '^(%S+) (%d) (%d+)$')
  class, kept = seen == facts and tonumber(class) or 0, seen == facts and tonumber(kept) or 0
  while class <= 3 and budget > 0 do
    for _, entry in ipairs(redis.call('ZRANGE', KEY.withheld(class, gate), kept, kept + budget - 1)) do
      local id = decode_task_entry(entry)
      local task = read_task(id)
      if task.withheld_by == gate and lazy.pins.release_for(id, task) == own then
        kept = kept + 1
      else
        release(gate, class, entry, ready)
      end
      budget = budget - 1
    end
    if budget > 0 then
      class, kept = class + 1, 0
    end
  end
  redis.call('HSET', KEY.probes, '#' .. gate, facts .. ' ' .. class .. ' ' .. kept)
  return budget
end

-- Releases up to `budget` tasks of the gates that are due. -> the remaining budget
local function release_due(budget, ready)
  for _, gate in ipairs(redis.call('ZRANGEBYSCORE', KEY.gates, '-inf', now, 'LIMIT', 0, GATE_BATCH_SIZE)) do
    if budget <= 0 then break end
    local state = closed(gate)
    local next_at
    if state then
      redis.call('HDEL', KEY.probes, '>' .. gate)
      budget = release_rerouted(gate, budget, ready)
    end
    if budget <= 0 then break end
    if gate == SUSPECTS then
      lazy.suspects.review()
      budget = release_suspects(budget, ready)
      next_at = budget <= 0 and now
        or has_withheld(gate) and now + TICKET_CHECK_MS
        or lazy.suspects.has_seats() and now + GATE_CHECK_MS
    elseif not state then
      budget, next_at = release_step(gate, budget, ready)
      next_at = has_withheld(gate) and next_at
    elseif now < state.probe_at then
      next_at = math.min(state.probe_at, now + GATE_CHECK_MS)
    else
      budget = release_probe(gate, budget, ready)
      next_at = budget <= 0 and now or now + (has_withheld(gate) and TICKET_CHECK_MS or GATE_CHECK_MS)
    end
    if next_at then
      redis.call('ZADD', KEY.gates, digits(next_at), gate)
    else
      redis.call('ZREM', KEY.gates, gate)
      redis.call('HDEL', KEY.probes, gate, '#' .. gate, '>' .. gate)
    end
  end
  return budget
end

return {
  withholds = withholds,
  publish = publish,
  blocking_start = blocking_start,
  started = started,
  withhold = withhold,
  forget = forget,
  is_blocking = is_blocking,
  blocks_agent = blocks_agent,
  check_later = check_later,
  check_now = check_now,
  release_due = release_due,
}
