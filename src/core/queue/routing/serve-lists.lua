-- Brings waiting entries of lists to the agents that have a free slot. A lazy module, used as lazy.serve_lists.
--
-- Most agents are only notified, and pick. A bus-only agent reads nothing but RabbitMQ, so a task leaves its list for it,
-- and gets a message. If the task's queue could deliver that to an unsuitable agent, it goes to the inbox of this one.
-- The task then returns to its list unless the agent asks for it soon (due.lua).

-- @include core/queue/task/common

local LISTS_PER_CALL = 50

local function needs_inbox(task, agent)
  local avoids_holder = (task.failed_on or task.lost_attempts) and task.holder ~= agent.instance
  return is_route(task.listed_in) or avoids_holder and not task.assigned_to
end

local function hand_over(id, task, agent, uses_inbox, ready)
  lazy.balance.taking(agent, id, task)
  unlist(id, task)
  redis.call('ZADD', KEY.ready(task.priority), digits(now + DISPATCH_MS), id)
  ready[#ready + 1] = describe(id, task)
  if not uses_inbox then return end
  address_to(ready[#ready], agent.name)
  lazy.balance.await_request(agent, id)
end

local function bus_only_last(agent) return is_bus_only(agent.instance) and 1 or 0 end

-- A bus-only agent may run more tasks than it has declared. If no other kind of agent may take a task, it therefore waits
-- in RabbitMQ instead of waiting for a free slot. -> whether it does
local function queue_for_busy(id, task, ready)
  if is_route(task.listed_in) then return false end
  local agent = lazy.agents.choose(lazy.agents.offering(task.capability), id, task, bus_only_last)
  if not agent or not is_bus_only(agent.instance) then return false end
  hand_over(id, task, agent, false, ready)
  return true
end

local served_lists = {}
-- The lists from which the store serves an agent. Other agents than bus-only ones are notified of their own list anyway.
local function lists_for(instance, name)
  if served_lists[instance] then return served_lists[instance] end
  local function offers(capability) return redis.call('HEXISTS', KEY.offers(capability), name) == 1 end
  local lists = lazy.lists.shared_lists(instance, offers)
  if is_bus_only(instance) then table.insert(lists, 1, own_list(name)) end
  served_lists[instance] = lists
  return lists
end

-- What a pick would give a bus-only agent: this task, unless another of its lists begins with one that goes before it.
-- -> its id and its record
local function first_for(agent, id, task)
  local own = task.listed_in
  local least = redis.call('ZSCORE', KEY.pickList(own), id)
  for _, list in ipairs(lists_for(agent.instance, agent.name)) do
    local first = list ~= own
      and redis.call('ZRANGEBYSCORE', KEY.pickList(list), '-inf', '(' .. least, 'WITHSCORES', 'LIMIT', '0', '1')
    local other = first and first[1] and read_task(first[1])
    local is_current = other and other.listed_in == list and other.state == 'ready'
    if is_current and not lazy.agents.refusal(agent.instance, first[1], other, 'choice') then
      id, task, least = first[1], other, first[2]
    end
  end
  return id, task
end

-- -> whether the task has found a free slot
local function offer(id, task, ready)
  local passed = {}
  while true do
    local agent = lazy.lists.free_agent(id, task, true, passed)
    if not agent then return false end
    if is_bus_only(agent.instance) then
      local first_id, first = first_for(agent, id, task)
      hand_over(first_id, first, agent, needs_inbox(first, agent), ready)
      if first_id == id then return true end
    else
      lazy.lists.wake(agent.instance)
      if not lazy.balance.is_overdue(task) then
        lazy.balance.occupy(agent)
        return true
      end
      -- The agent has had its time, so the others learn of the task too.
      passed[agent.instance] = true
    end
  end
end

-- Offers the first tasks of a list while there are free slots, and moves those whose route has changed.
-- -> false if more may be offered immediately
local function serve(list, ready)
  local key, skipped = KEY.pickList(list), 0
  for _ = 1, BUDGET do
    local id = redis.call('ZRANGE', key, skipped, skipped)[1]
    if not id then return true end
    local task = read_task(id)
    if task.listed_in ~= list then
      redis.call('ZREM', key, id)
    elseif task.state ~= 'ready' or task.withheld_by then
      unlist(id, task)
    elseif not owner_of(list) and list_of(id, task) ~= list then
      place_ready(id, task, {})
    elseif not offer(id, task, ready) and not queue_for_busy(id, task, ready) then
      return true
    end
    if task.listed_in == list then skipped = skipped + 1 end
  end
  return skipped > 0
end

-- For managers: serves the lists whose check is due.
local function serve_due(ready)
  for _, list in ipairs(redis.call('ZRANGEBYSCORE', KEY.routes, '-inf', now, 'LIMIT', 0, LISTS_PER_CALL)) do
    local is_done = serve(list, ready)
    if redis.call('EXISTS', KEY.pickList(list)) == 0 then
      redis.call('ZREM', KEY.routes, list)
    else
      redis.call('ZADD', KEY.routes, digits(now + (is_done and lazy.lists.CHECK_MS or 0)), list)
    end
  end
end

-- An agent has freed a slot.
local function serve_agent(instance, ready)
  local name = lazy.agents.name_of(instance)
  if not name then return end
  for _, list in ipairs(lists_for(instance, name)) do
    if redis.call('EXISTS', KEY.pickList(list)) == 0 then
      redis.call('ZREM', KEY.routes, list)
    elseif is_bus_only(instance) then
      serve(list, ready)
    else
      return lazy.lists.wake(instance)
    end
  end
end

return { serve_due = serve_due, serve_agent = serve_agent }
