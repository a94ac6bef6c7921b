-- Reserves a slot for each task at the agent with the lowest load relative to its capacity. Ties are broken at random.
-- The load (running tasks plus unclaimed reservations) is recounted each time, so it cannot drift.
--
-- If a manager has learned what a task costs at each agent, the cheapest agent is also computed. Usually it is only
-- recorded for comparison. Where it has proved better, most tasks go to it.
--
-- ARGV[3]: a random integer
-- ARGV[4..], per task: capability, id, key of its hash, 1 if its earlier message is known to be lost | 0
-- Reply, per task: {"agent", agent} | {"none", "no_agent" | "all_full" | "reserved" | "listed": see routes/waiting.lua}

-- @include common
-- @lazy core/queue/routes/routes
-- @include core/queue/routes/waiting

-- Up to 32 agents are compared exhaustively. Beyond that, 16 are sampled: the best of them is in the top fifth with a
-- probability of 97%, and with 1,000 agents this takes 60 us instead of 900. If all 16 are full, up to 1,000 are read.
local EXACT, SAMPLE, MAX_OFFERS = 32, 16, 1000
-- Redis seeds every script's random numbers identically.
math.randomseed(tonumber(ARGV[3]))
local DRAINING, HEALTH = PREFIX .. ':draining', PREFIX .. ':health'

-- Agent -> the number of its free slots that this call has yielded to tasks that have waited longer.
local left = {}
local function taken_slots(agent, instance) return load_of(agent, instance) + (left[agent] or 0) end

-- What the current task needs of its agent | false
local needs = false

-- Whether an agent is eligible for the current task.
local function is_eligible(agent, instance)
  return (not needs or routes().fits(instance, needs))
    and is_online(agent, instance)
    and redis.call('SISMEMBER', DRAINING, agent) == 0
    and redis.call('HGET', HEALTH, agent) ~= 'unhealthy'
end

-- Whether the current task has the class P0.
local is_urgent

-- The slots that the current task may use. An agent has at least one that is not reserved for P0.
local function usable(agent, capacity)
  if is_urgent or capacity == 1 then return capacity end
  local reserved = string.match(redis.call('HGET', AGENTS, agent) or '', '"reserve_p0":(%d+)')
  return math.max(1, capacity - (reserved or 0))
end
local function has_room(agent, load, capacity) return load == 0 or load < usable(agent, capacity) end

-- An offer is "<capacity> <instance>".
local function read_offer(offer)
  local space = string.find(offer, ' ', 1, true)
  return tonumber(string.sub(offer, 1, space - 1)), string.sub(offer, space + 1)
end

-- `offers`: agent, offer, agent, offer, ...
-- -> the best agent | nil, and whether any agent is eligible
local function least_loaded(offers, capability)
  local best, best_ratio, any_eligible
  local count = #offers / 2
  for i = 1, count do
    -- Shuffle incrementally, so that ties are broken at random.
    local j = math.random(i, count)
    local agent, offer = offers[2 * j - 1], offers[2 * j]
    offers[2 * j - 1], offers[2 * j] = offers[2 * i - 1], offers[2 * i]
    local capacity, instance = read_offer(offer)
    local load = taken_slots(agent, instance)
    local ratio = load / capacity
    -- is_eligible takes three reads, so check only an agent that would be selected.
    if load < capacity and (not best or ratio < best_ratio) then
      if is_eligible(agent, instance) then
        any_eligible = true
        if not is_blocking(capability .. '@' .. agent) and has_room(agent, load, capacity) then
          best, best_ratio = agent, ratio
          if load == 0 then break end
        end
      end
    elseif not any_eligible then
      any_eligible = is_eligible(agent, instance)
    end
  end
  return best, any_eligible
end

-- For many offers of which few have a free slot: lists those, once for all tasks of the call.
local function free_among(offers, capability)
  local free, any_eligible = {}, false
  for i = 1, #offers, 2 do
    local agent = offers[i]
    local capacity, instance = read_offer(offers[i + 1])
    local load = taken_slots(agent, instance)
    if load < capacity then
      if is_eligible(agent, instance) then
        any_eligible = true
        if not is_blocking(capability .. '@' .. agent) then
          free[#free + 1] = { name = agent, load = load, capacity = usable(agent, capacity) }
        end
      end
    elseif not any_eligible then
      any_eligible = is_eligible(agent, instance)
    end
  end
  return free, any_eligible
end

local function least_loaded_of_free(free)
  local best
  for _, agent in ipairs(free) do
    local is_better = not best or agent.load / agent.capacity < best.load / best.capacity
    if agent.load < agent.capacity and is_better then best = agent end
  end
  if not best then return nil end
  best.load = best.load + 1
  return best.name
end

-- By capability: why no agent is available, and the list of agents with a free slot if it was read.
local none, free_of = {}, {}
local function choose(capability)
  local key = PREFIX .. ':offers:' .. capability
  local best, any_eligible
  if free_of[capability] then
    best, any_eligible = least_loaded_of_free(free_of[capability]), true
  else
    local count = redis.call('HLEN', key)
    -- HRANDFIELD returns distinct agents, and all of them if the count allows.
    local offers = redis.call('HRANDFIELD', key, count <= EXACT and EXACT or SAMPLE, 'WITHVALUES')
    best, any_eligible = least_loaded(offers, capability)
    if not best and count > EXACT then
      free_of[capability], any_eligible =
        free_among(redis.call('HRANDFIELD', key, MAX_OFFERS, 'WITHVALUES'), capability)
      best = least_loaded_of_free(free_of[capability])
    end
  end
  if not best then none[capability] = any_eligible and 'all_full' or 'no_agent' end
  return best
end

-- Maximum number of recorded choices per capability whose outcome no manager has read yet.
local MAX_CHOICES = 100
local learned_of = {}

-- The cheapest agent with a free slot. Load raises an agent's cost by up to a factor of two.
local function cheapest(capability, learned)
  local best, best_cost
  for agent, cost in string.gmatch(learned, ' (%S+) (%S+)') do
    local offer = redis.call('HGET', PREFIX .. ':offers:' .. capability, agent)
    if offer then
      local capacity, instance = read_offer(offer)
      local load = taken_slots(agent, instance)
      local now_costs = tonumber(cost) * (1 + load / capacity)
      if
        load < capacity
        and (not best or now_costs < best_cost)
        and is_eligible(agent, instance)
        and not is_blocking(capability .. '@' .. agent)
        and has_room(agent, load, capacity)
      then
        best, best_cost = agent, now_costs
      end
    end
  end
  return best
end

-- 'release.deploy' -> 'muster:task:{release}:deploy'
local function task_key(id)
  local run, name = string.match(id, '^([^.]*)%.?(.*)$')
  return PREFIX .. ':task:{' .. run .. '}' .. (name == '' and '' or ':' .. name)
end

-- The second line of the key, if it has one, is JSON: a label, and for each of its values a string like the first line.
local function read_learned(capability)
  -- Redis users created by an earlier version lack permission for this key and those below.
  local read = redis.pcall('GET', PREFIX .. ':learned:' .. capability)
  local own, by_label = string.match(type(read) == 'table' and 'off' or read or '0', '^([^\n]*)\n?(.*)$')
  return { own = own, by_label = by_label ~= '' and cjson.decode(by_label) }
end

-- What has been learned about tasks like this one.
local function learned_for(capability, id)
  learned_of[capability] = learned_of[capability] or read_learned(capability)
  local own, by_label = learned_of[capability].own, learned_of[capability].by_label
  if not by_label then return own end
  -- cjson rejects a lone surrogate.
  local is_read, labels = pcall(cjson.decode, redis.call('HGET', task_key(id), TASK.labels) or '{}')
  local value = is_read and labels[by_label.label]
  return value and (by_label.values[value] or '0') or own
end

-- -> the agent to use: the cheapest, or `best`
local function compare(capability, id, attempt, best)
  local learned = learned_for(capability, id)
  if learned == 'off' then return best end
  local other = cheapest(capability, learned)
  local taken = other and math.random(100) <= tonumber(string.match(learned, '^%d+')) and other or best
  local chosen = PREFIX .. ':chosen:' .. capability
  if redis.call('HLEN', chosen) < MAX_CHOICES then
    redis.call('HSET', chosen, id .. ' ' .. attempt, taken .. ' ' .. (other or ''))
    redis.call('SADD', PREFIX .. ':choosing', capability)
  end
  return taken
end

-- Tasks that found no free slot wait in `unplaced`, by priority and age, and retry periodically. New tasks arrive more
-- often and would starve them. A task therefore yields its slot to one that has a higher priority or has waited this
-- much longer. That task becomes due for dispatch immediately, and the yielding task retries.
local YIELD_AFTER_MS = 1000
-- A task retries every 2 s. If none has been refused for this long, none is waiting.
local UNPLACED_MS = 60000

local function unplaced_key(capability, class) return PREFIX .. ':unplaced:p' .. class .. ':' .. capability end

-- Whether a waiting task has precedence over this one. Redis users created by an earlier version lack permission for
-- these keys.
local function yields_slot(id, capability, task)
  local own = tonumber(task.priority)
  local keys = {}
  for class = 0, own do
    keys[#keys + 1] = unplaced_key(capability, class)
  end
  local exist = redis.pcall('EXISTS', unpack(keys))
  if type(exist) == 'number' and exist > 0 then
    for class = 0, own do
      local line = keys[class + 1]
      local first, since = unpack(redis.call('ZRANGE', line, 0, 0, 'WITHSCORES'))
      while first and first ~= id and (class < own or tonumber(since) + YIELD_AFTER_MS < tonumber(task.ready_at)) do
        -- Removed from the wait queue until it is refused again, so that other tasks get the slot if no manager
        -- dispatches it.
        redis.call('ZREM', line, first)
        local waiting = HMGET(task_key(first), TASK.state, TASK.reserved_agent, TASK.capability, TASK.assigned_to)
        local is_free = waiting.state == 'ready' and not waiting.reserved_agent and not waiting.assigned_to
        if is_free and waiting.capability == capability then
          redis.call('ZADD', PREFIX .. ':ready:p' .. class, 'XX', now, first)
          return true
        end
        first, since = unpack(redis.call('ZRANGE', line, 0, 0, 'WITHSCORES'))
      end
    end
  end
  return false
end

local function wait_for_slot(id, capability, task)
  local line = unplaced_key(capability, task.priority)
  if type(redis.pcall('ZADD', line, task.ready_at, id)) == 'number' then redis.call('PEXPIRE', line, UNPLACED_MS) end
end

local function is_eager(capability, agent)
  return string.find(redis.call('HGET', PREFIX .. ':offers:' .. capability, agent) or '', '^%d+%.?0? bus:') ~= nil
end

local has_releases = redis.pcall('EXISTS', PREFIX .. ':waiters:#releases') == 1
-- The route of the tasks for which `none` and `free_of` hold.
local cached_route = false
local answers = {}
for i = 4, #ARGV, 4 do
  local capability, id, key, is_lost = unpack(ARGV, i, i + 3)
  local task = HMGET(
    key,
    TASK.state,
    TASK.reserved_agent,
    TASK.attempt,
    TASK.priority,
    TASK.ready_at,
    TASK.least_connections,
    TASK.capability,
    TASK.requires,
    TASK.release,
    TASK.version,
    TASK.rejected_by,
    TASK.assigned_to,
    TASK.order_key,
    TASK.root,
    TASK.listed_in,
    TASK.withheld_by
  )
  needs = task.state and (task.requires or task.version or has_releases) and routes().needs_of(id, task)
  local route = needs and routes().route_of(id, task)
  if is_urgent ~= (task.priority == '0') or route ~= cached_route then
    is_urgent, cached_route, none, free_of = task.priority == '0', route, {}, {}
  end
  local is_kept = task.reserved_agent and is_lost ~= '1' and is_eager(capability, task.reserved_agent)
  -- Release an existing reservation first: the reply to an earlier call was lost, or the message expired.
  if task.reserved_agent and not is_kept then
    if redis.call('SREM', PREFIX .. ':reserved:' .. task.reserved_agent, id) == 1 then
      none, free_of = {}, {}
    end
    redis.call('HDEL', key, TASK.reserved_agent)
  end
  if is_kept then
    answers[#answers + 1] = { 'none', 'reserved' }
  elseif task.state and task.state ~= 'ready' then
    -- Already claimed or finished, so the slot would never be released.
    answers[#answers + 1] = { 'none', 'all_full' }
  else
    local best = not none[capability] and not (route and is_behind(route, task)) and choose(capability)
    local is_paused = best and redis.call('SISMEMBER', PREFIX .. ':paused', capability) == 1
    if best and (is_paused or is_blocking('capability:' .. capability)) then
      best, none[capability] = nil, 'all_full'
    end
    if best and task.least_connections and not route and yields_slot(id, capability, task) then
      left[best] = (left[best] or 0) + 1
      best = nil
    end
    -- Skip cost routing while most agents are full: every free slot is needed.
    if best and task.state and not free_of[capability] then
      best = compare(capability, id, (tonumber(task.attempt or '') or 0) + 1, best)
    end
    if best then
      redis.call('SADD', PREFIX .. ':reserved:' .. best, id)
      if task.state then
        redis.call('HSET', key, TASK.reserved_agent, best)
        redis.pcall('ZREM', unplaced_key(capability, task.priority), id)
      end
      if task.listed_in and string.find(task.listed_in, '?', 1, true) then take_from_list(id, key, task) end
      answers[#answers + 1] = { 'agent', best }
    elseif route then
      if not task.withheld_by then wait_in_list(id, key, task, route, needs) end
      answers[#answers + 1] = { 'none', 'listed' }
    else
      if task.state and task.least_connections then wait_for_slot(id, capability, task) end
      answers[#answers + 1] = { 'none', none[capability] or 'all_full' }
    end
  end
end
wake_successors()
return answers
