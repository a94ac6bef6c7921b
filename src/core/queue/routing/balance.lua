-- Least-connections: spreads the listed tasks of a route over the agents that fit it (docs/internals/adr/0032). A lazy
-- module, used as lazy.balance.
--
-- Nothing is reserved. The store notifies the best agent of a new entry, and an agent that picks leaves the list to its
-- peers if they can take all of it before they are as loaded as itself. Loads are recounted in each call, so they
-- cannot drift.

-- @include core/queue/task/common

-- A task is left to a better agent for this long, since that agent may not respond.
local LEAVE_MS = 1000
-- A bus-only agent that has not asked for the last task in its inbox gets no other for this long.
local UNASKED_MS = 30000

-- A number that is the same in every call for one attempt of a task, and otherwise random.
local function lot_of(id, task) return tonumber(string.sub(redis.sha1hex(id .. ' ' .. next_attempt(task)), 1, 6), 16) end

-- @include learned

-- By instance: its occupied slots, and those that it reserves for P0.
local occupied, kept_for_p0 = {}, {}

local function await_request(agent, id) redis.call('SET', KEY.unasked(agent.name), id, 'PX', UNASKED_MS) end

local function has_unasked(agent)
  local id = is_bus_only(agent.instance) and redis.call('GET', KEY.unasked(agent.name))
  return id and redis.call('HGET', KEY.task(id), TASK.state) == 'ready'
end

local function occupied_at(agent)
  occupied[agent.instance] = occupied[agent.instance]
    or has_unasked(agent) and agent.capacity
    or lazy.agents.occupied_slots(agent.instance)
  return occupied[agent.instance]
end

-- Counts a task that the agent is about to start.
local function occupy(agent) occupied[agent.instance] = occupied_at(agent) + 1 end

-- How many slots of an agent a class may fill. One slot is never reserved for P0.
local function slots_for(class, agent)
  if class == '0' then return agent.capacity end
  kept_for_p0[agent.instance] = kept_for_p0[agent.instance]
    or string.match(redis.call('HGET', KEY.agents, agent.name) or '', '"reserve_p0":(%d+)')
    or 0
  return math.max(1, agent.capacity - kept_for_p0[agent.instance])
end

-- -> a `load_at` for lazy.agents.choose. `passed`: the set of instances that count as full.
local function loads_for(task, passed)
  return function(agent)
    local used = occupied_at(agent)
    local is_full = used >= agent.capacity or used > 0 and used >= slots_for(task.priority, agent)
    return not is_full and not (passed and passed[agent.instance]) and used / agent.capacity or nil
  end
end

local function is_overdue(task) return now >= task.ready_at + LEAVE_MS end

-- The best of `agents` that has a free slot for a task. Ties are broken at random. -> the agent | nil
local function free_agent(id, task, agents, passed)
  local load_at = loads_for(task, passed)
  return is_route(task.listed_in) and favorite(id, task, load_at)
    or lazy.agents.choose(agents, id, task, load_at, lot_of(id, task))
end

local function no_load() return 0 end

-- Whether the peers of an agent can take `count` tasks like this one while they are less loaded than that agent.
local function have_room(asker, id, task, count)
  local own_slots = occupied_at(asker)
  for _, peer in ipairs(lazy.agents.offering(task.capability)) do
    local room = math.ceil(own_slots * peer.capacity / asker.capacity) - occupied_at(peer)
    if room > 0 and select(2, lazy.agents.choose({ peer }, id, task, no_load)) == 0 then
      count = count - math.max(0, math.min(room, slots_for(task.priority, peer) - occupied_at(peer)))
      if count <= 0 then return true end
    end
  end
  return false
end

-- What an agent that asks for a task of a route must leave to a better one. The tasks of all its `lists` count, or it
-- would leave this one and take a less urgent one. -> 'task' | 'list': all tasks of the route | nil
local function left_to_peers(asker, id, task, lists)
  if task.assigned_to or is_overdue(task) then return nil end
  local preferred = favorite(id, task, loads_for(task))
  if preferred then return preferred.instance ~= asker.instance and 'task' or nil end
  if occupied_at(asker) == 0 then return nil end
  local count = 0
  for _, list in ipairs(lists) do
    count = count + redis.call('ZCARD', KEY.pickList(list))
  end
  return have_room(asker, id, task, count) and 'list' or nil
end

-- Call it for a listed task that an agent is about to start.
local function taking(agent, id, task)
  if is_route(task.listed_in) and not task.assigned_to then record_choice(id, task, agent.name, loads_for(task)) end
  occupy(agent)
end

return {
  is_overdue = is_overdue,
  free_agent = free_agent,
  occupy = occupy,
  await_request = await_request,
  left_to_peers = left_to_peers,
  taking = taking,
}
