#!lua
-- Reserves a slot for each task at the best agent (routing/agents.lua). Ties are broken at random. The load (running
-- tasks plus unclaimed reservations) is recounted in each call, so it cannot drift. It has the prelude of a task script.
--
-- ARGV[4]: a random integer
-- ARGV[5..], per task: capability, id, 1 if its earlier message is known to be lost | 0
-- Reply, per task: {"agent", agent}
--   | {"none", "no_agent" | "all_full" | "listed": see routing/waiting.lua}

-- @include core/queue/task/prelude
-- @include core/policies/routing/waiting
-- @include learned

-- Up to 32 agents are compared exhaustively. Beyond that, 16 are sampled: the best of them is in the top fifth with a
-- probability of 97%, and with 1,000 agents this takes 60 us instead of 900. If all 16 are full, up to 1,000 are read.
local EXACT, SAMPLE, MAX_OFFERS = 32, 16, 1000
local seed = tonumber(ARGV[4])
-- Redis seeds every script's random numbers identically.
math.randomseed(seed)

-- By agent: its occupied slots, and those that it reserves for P0.
local occupied, kept_for_p0 = {}, {}

-- An agent's load relative to its capacity | nil: it has no slot for the class. One slot is never reserved for P0.
local function load_for(class, agent)
  local name = agent.name
  occupied[name] = occupied[name] or lazy.agents.occupied_slots(name, agent.instance)
  if occupied[name] >= agent.capacity then return nil end
  if occupied[name] > 0 and class ~= '0' then
    kept_for_p0[name] = kept_for_p0[name]
      or string.match(redis.call('HGET', KEY.agents, name) or '', '"reserve_p0":(%d+)')
      or 0
    if occupied[name] >= agent.capacity - kept_for_p0[name] then return nil end
  end
  return occupied[name] / agent.capacity
end

-- By capability: { all, free }. `all` is read for a small fleet. For a large one it is read once a sample has
-- failed, together with `free`: those that had a free slot.
local fleets = {}
local function fleet_of(capability)
  if not fleets[capability] then
    local count = redis.call('HLEN', KEY.offers(capability))
    fleets[capability] = { all = count <= EXACT and lazy.agents.offering(capability, EXACT) }
  end
  return fleets[capability]
end

local function shuffled(list)
  for i = #list, 2, -1 do
    local j = math.random(i)
    list[i], list[j] = list[j], list[i]
  end
  return list
end

local function find_agent(id, task)
  local fleet = fleet_of(task.capability)
  local function load_at(agent) return load_for(task.priority, agent) end
  if not fleet.free then
    local best =
      lazy.agents.choose(shuffled(fleet.all or lazy.agents.offering(task.capability, SAMPLE)), id, task, load_at)
    if best then return task.state and compare_costs(id, task, best, load_at) or best end
    if fleet.all then return nil end
    fleet.all, fleet.free = lazy.agents.offering(task.capability, MAX_OFFERS), {}
    for _, agent in ipairs(fleet.all) do
      if load_for('0', agent) then table.insert(fleet.free, agent) end
    end
  end
  -- Costs are ignored while most agents are full: every free slot is needed.
  return lazy.agents.choose(fleet.free, id, task, load_at)
end

-- Whether an agent may take the task once it has room. `must_answer`: not one that has let a reservation expire.
local function has_agent(id, task, must_answer)
  for _, agent in ipairs(fleet_of(task.capability).all or lazy.agents.offering(task.capability, EXACT)) do
    local is_excepted = must_answer and lazy.agents.is_unanswered(agent.name, task)
    local reason = is_excepted and 'excepted' or lazy.agents.refusal(agent.instance, id, task, 'choice')
    if not reason or reason == 'breaker' then return true end
  end
  return false
end

local function is_closed(capability)
  return has_gates()
    and (redis.call('SISMEMBER', KEY.paused, capability) == 1 or lazy.gates.is_blocking('capability:' .. capability))
end

-- The reservation has expired, its message was lost, or so was the reply to an earlier call.
local function give_up_reservation(id, task, unanswered_by)
  task.unanswered = redis.call('HGET', KEY.task(id), TASK.unanswered)
  if unanswered_by then task.unanswered = lazy.agents.with_first(unanswered_by, task.unanswered) end
  occupied[task.reserved_agent] = nil
  if fleet_of(task.capability).free then fleets[task.capability] = nil end
  -- The record keeps the agent, which choose() then ranks lower.
  release_reservation(id, { reserved_agent = task.reserved_agent })
end

local function record_choice(id, task, agent)
  redis.call('HSET', KEY.task(id), TASK.reserved_agent, agent)
  if task.unanswered then redis.call('HSET', KEY.task(id), TASK.unanswered, task.unanswered) end
end

local function reserve(capability, id, is_lost)
  local task = read_task(id)
  if not task.state then task = { capability = capability, least_connections = '1' } end
  local unanswered_by = is_lost ~= '1' and task.reserved_agent
  local has_just_expired = unanswered_by and not is_route(task.listed_in)
  if task.reserved_agent then give_up_reservation(id, task, unanswered_by) end
  -- Already claimed or finished, so the slot would never be released.
  if task.state and task.state ~= 'ready' then return { 'none', 'all_full' } end
  local route = task.state and policies.route(id, task)
  local best = not (route and is_behind(route, task)) and not is_closed(task.capability) and find_agent(id, task)
  -- The agent may be stalled, and the others only briefly full. The list is dispatched again within a second.
  local is_repeated = best and has_just_expired and lazy.agents.is_unanswered(best.name, task)
  if best and not (is_repeated and route and has_agent(id, task, true)) then
    occupied[best.name] = occupied[best.name] + redis.call('SADD', KEY.reserved(best.name), id)
    if task.state then record_choice(id, task, best.name) end
    if is_route(task.listed_in) then take_from_list(id, task, best.name) end
    return { 'agent', best.name }
  end
  if not route then return { 'none', has_agent(id, task) and 'all_full' or 'no_agent' } end
  if task.withheld_by then return { 'none', 'listed' } end
  wait_in_list(id, task, route)
  -- It has no slot there, but the next choice ranks that agent lower too.
  if unanswered_by then record_choice(id, task, unanswered_by) end
  return { 'none', 'listed' }
end

local answers = {}
for i = 5, #ARGV, 3 do
  answers[#answers + 1] = reserve(unpack(ARGV, i, i + 2))
end
wake_successors()
flush_notices()
return answers
