-- Finds an agent with a free slot, so that a task can bypass the queue. A lazy module, used as
-- lazy.free_agents.assign(...).
--
-- An agent records in `openings` how many assigned tasks it accepts (set-openings.lua). If its tasks are short, it also
-- buffers some beyond its slots. After a task finds no free slot, later tasks go through queues for a while, so that
-- they do not overtake it. Nor is a task assigned while a more urgent one is on its way to the agents.

-- @include core/queue/task/common
-- @include opening
-- @include assignments

-- With more agents than this, a random sample of this size is compared.
local MAX_COMPARED = '32'

-- By capability: { { instance =, slots =, urgent =, prefetch = }, ... }. By instance: its number of running tasks.
local openings_of, running_on = {}, {}
-- By capability: ms until which its tasks go through queues.
local queued_until = {}
-- How long queues are used after a task finds no free slot.
local CROWDED_MS = 100
-- The TTL of the key that records this.
local KEPT_MS = 60000

-- The time until which a capability's tasks go through queues. claim.lua also sets it, for bus-only agents, which
-- consume only queues.
local function read_queued_until(capability)
  if not queued_until[capability] then
    local noted = redis.call('GET', KEY.queued(capability))
    queued_until[capability] = tonumber(noted or '') or 0
  end
  return queued_until[capability]
end

-- Routes the capability's tasks through queues for the next CROWDED_MS.
local function use_queues(capability)
  if read_queued_until(capability) >= now + CROWDED_MS / 2 then return end
  queued_until[capability] = now + CROWDED_MS
  redis.call('SET', KEY.queued(capability), now + CROWDED_MS, 'PX', KEPT_MS)
end

local function count_running(instance)
  running_on[instance] = running_on[instance] or redis.call('SCARD', KEY.held(instance))
  return running_on[instance]
end

-- The agents that accept assigned tasks of a capability, or none if assignment would starve other agents.
local function read_openings(capability)
  local key = KEY.openings(capability)
  local entries = redis.call('HRANDFIELD', key, MAX_COMPARED, 'WITHVALUES')
  if #entries == 0 then return {} end
  -- HTTP and bus-only agents consume only queues.
  if redis.call('HLEN', KEY.offers(capability)) > redis.call('HLEN', key) then return {} end
  local list = {}
  -- An agent with no slots may have an open breaker, and needs a queued task for its probe.
  local is_any_closed = false
  for i = 2, #entries, 2 do
    local opening = opening_codec.decode(entries[i])
    if lazy.agents.fits(opening.instance, capability) then
      list[#list + 1] = opening
      is_any_closed = is_any_closed or opening.urgent == 0
    end
  end
  if is_any_closed then
    for _, agent in ipairs(list) do
      agent.prefetch = 0
    end
  end
  return list
end

-- Whether assignment is currently possible for the capability.
local function may_assign(capability)
  openings_of[capability] = openings_of[capability] or read_openings(capability)
  return #openings_of[capability] > 0 and read_queued_until(capability) < now + CROWDED_MS / 2
end

-- An agent's load relative to its slots; 1 or more means that all are in use | nil: it accepts no more tasks
local function load_of(agent, slots)
  if slots == 0 then return nil end
  local running = count_running(agent.instance)
  if running < slots then return running / slots end
  return running < slots + agent.prefetch and 1 + (running - slots) / agent.prefetch or nil
end

-- By class: whether a more urgent task has become ready so recently that the agents may not know of it.
local is_preceded = {}
local function follows_urgent(class)
  if is_preceded[class] == nil then
    is_preceded[class] = false
    local indexes = {}
    for more_urgent = 0, class - 1 do
      indexes[#indexes + 1] = KEY.ready(digits(more_urgent))
    end
    -- Usually there is no such task at all.
    for _, index in ipairs(indexes[1] and redis.call('EXISTS', unpack(indexes)) > 0 and indexes or {}) do
      is_preceded[class] = is_preceded[class] or redis.call('ZCOUNT', index, '-inf', digits(now + DISPATCH_MS + 1)) > 0
    end
  end
  return is_preceded[class]
end

-- Whether other tasks are ahead of a task in the list that it has, or would get.
local function is_behind(id, task)
  local list = task.listed_in or waiting_route(id, task)
  return list and (redis.call('ZRANGE', KEY.pickList(list), '0', '0')[1] or id) ~= id
end

local function slots_for(task, agent) return task.priority == '0' and agent.urgent or agent.slots end

-- The opening of an agent that has just ended a task, if it may take this one. No other agent is read.
local function own_opening(instance, id, task)
  local text = redis.call('HGET', KEY.openings(task.capability), lazy.agents.name_of(instance) or '')
  local agent = text and opening_codec.decode(text)
  local is_free = agent and agent.instance == instance and count_running(instance) < slots_for(task, agent)
  if not is_free or read_queued_until(task.capability) > now then return nil end
  agent.is_writable = true
  return not lazy.agents.refusal(instance, id, task, 'request') and agent or nil
end

-- The best agent that accepts another task of this class | nil
local function find_free(id, task, may_buffer, preferred)
  local capability = task.capability
  if not (preferred or may_assign(capability)) or is_behind(id, task) or follows_urgent(task.priority) then
    return nil
  end
  local own = preferred and own_opening(preferred, id, task)
  if own or not may_assign(capability) then return own end
  local function load_at(agent)
    local load = load_of(agent, slots_for(task, agent))
    return load and (load < 1 or may_buffer) and load or nil
  end
  -- The time rotates the order, so that idle agents are chosen round-robin.
  local best = lazy.agents.choose(openings_of[capability], id, task, load_at, now_us % 1000000)
  if not best and not task.listed_in and not waiting_route(id, task) then use_queues(capability) end
  return best and read_queued_until(capability) <= now and best or nil
end

-- Assigns a task to an agent with a free slot, and records it as held. -> the agent's instance | nil
-- `collected`: if given, the caller must flush it with write_index('SADD', collected).
-- `may_buffer`: the task may also go to a full agent that buffers tasks.
-- `preferred`: an instance that gets the task if it has a free slot | nil
local function assign(id, task, collected, may_buffer, preferred)
  local agent = find_free(id, task, may_buffer, preferred)
  if not agent then return nil end
  local held = KEY.held(agent.instance)
  -- Write access is checked once per agent, in a way that leaves no denial in the ACL log.
  if collected and agent.is_writable then
    collect(collected, held, id)
  else
    local channel = KEY.assignedChannel(agent.instance)
    agent.is_writable = redis.acl_check_cmd('SADD', held, id)
      and redis.acl_check_cmd('PUBLISH', channel, '')
      and redis.acl_check_cmd('PUBSUB', 'NUMSUB', channel)
    if agent.is_writable then redis.call('SADD', held, id) end
  end
  if not agent.is_writable then
    -- The caller is an agent with its own Redis user, which may write only that agent's set and channel. Other callers
    -- can still assign tasks.
    openings_of[task.capability] = {}
    return nil
  end
  running_on[agent.instance] = running_on[agent.instance] + 1
  return agent.instance
end

return { assign = assign, use_queues = use_queues, send = send, flush = flush }
