-- Grants an agent the first task of a band in its lists (pick-lists.ts). Takes a batch of requests.
--
-- ARGV[4..], per request:
--   holder: the agent's instance
--   kind: "started" | "new"
--   class
--   agent
--   failing: capabilities whose latest attempts on this agent have failed, separated by spaces
--   capabilities, separated by spaces
-- Reply: {tasks that are now ready}, then per request: the ready task with its assignment | 0

-- @include core/queue/task/prelude
-- @include core/queue/graph/cancellation/cancel-gate
-- @include core/queue/attempt/start

-- The maximum number of tasks that one request removes from the lists, and that one call skips in a list.
local MAX_SKIPPED = 100

local ready = {}
local batch = { held = {}, not_ready = {} }

-- The requests of an agent share what they learn. By their arguments:
-- { holder, failing, lists, skipped: by list and band, how many of its first tasks are left to others }
local scopes = {}
local function scope_of(holder, agent, failing, capabilities)
  local name = table.concat({ holder, agent, failing, capabilities }, ';')
  if not scopes[name] then
    local offered = {}
    for capability in string.gmatch(capabilities, '%S+') do
      offered[#offered + 1] = capability
    end
    scopes[name] =
      { holder = holder, failing = failing, lists = lazy.lists.lists_of(holder, agent, offered), skipped = {} }
  end
  return scopes[name]
end

-- -> the id of the task that has waited longest, its list, and its name in `skipped` | nil
local function first_listed(scope, band)
  local least, greatest = band_range(band)
  local id, list, part, oldest
  for _, name in ipairs(scope.lists) do
    local own_part = name .. ' ' .. least
    local offset = scope.skipped[own_part] or 0
    if offset < MAX_SKIPPED then
      local key = KEY.pickList(name)
      local first, score =
        unpack(redis.call('ZRANGEBYSCORE', key, least, greatest, 'WITHSCORES', 'LIMIT', digits(offset), '1'))
      if not first then scope.skipped[own_part] = MAX_SKIPPED end
      if first and (not id or tonumber(score) < oldest) then
        id, list, part, oldest = first, name, own_part, tonumber(score)
      end
    end
  end
  return id, list, part
end

-- By instance and capability: the agent's offer | false.
local offers = {}
local function offer_of(holder, capability)
  local query, name = holder .. ' ' .. capability, lazy.agents.name_of(holder)
  if offers[query] == nil then offers[query] = name and lazy.agents.offer_of(capability, name) end
  return offers[query]
end

-- -> what stays in the list for other agents, or for later: 'task' | 'list' | nil
local function left_by(scope, id, task)
  local is_balanced = is_route(task.listed_in)
  local is_failing = not is_balanced and is_listed_in(scope.failing, task.capability, ' ')
  local reason = lazy.agents.refusal(scope.holder, id, task, is_failing and 'failing' or 'request')
  -- The task may have another route by now.
  if reason == 'unfit' and list_of(id, task) ~= task.listed_in then return nil end
  if reason then return 'task' end
  local own = is_balanced and offer_of(scope.holder, task.capability)
  return own and lazy.balance.left_to_peers(own, id, task, scope.lists) or nil
end

-- The shared lists in which a request has found a task, in order and as a set.
local visited, is_visited = {}, {}

-- -> the described task with its assignment | nil: it has moved to what it waits for
local function start(holder, id, task)
  local own = offer_of(holder, task.capability)
  if own then lazy.balance.taking(own, id, task) end
  local described = describe(id, task)
  local grant, obstacle = start_or_wait(id, task, holder, {}, leased[holder] and batch)
  if obstacle == 'ended' then
    unlist(id, task)
    redis.call('ZADD', KEY.ready(task.priority), digits(now + DISPATCH_MS), id)
  end
  if not grant then return nil end
  require_lease(holder)
  add_assignment(described, holder, grant)
  policies.admit(BUDGET, ready)
  return described
end

local function pick(holder, kind, class, agent, failing, capabilities)
  if lazy.agents.unavailability(holder, 'request') then return 0 end
  local scope, band = scope_of(holder, agent, failing, capabilities), pick_band(class, kind == 'started')
  local removed = 0
  while removed < MAX_SKIPPED do
    local id, list, part = first_listed(scope, band)
    if not id then return 0 end
    if not is_visited[list] and not owner_of(list) then visited[#visited + 1] = list end
    is_visited[list] = true
    local task = read_task(id)
    local is_current = task.listed_in == list and task.state == 'ready' and task.priority == class
    local left = is_current and left_by(scope, id, task)
    if left then
      scope.skipped[part] = left == 'list' and MAX_SKIPPED or (scope.skipped[part] or 0) + 1
    elseif is_current then
      local described = start(holder, id, task)
      if described then return described end
    elseif task.listed_in == list then
      unlist(id, task)
    else
      redis.call('ZREM', KEY.pickList(list), id)
    end
    removed = removed + (left and 0 or 1)
  end
  -- Tasks that can start may follow.
  lazy.lists.wake(holder)
  return 0
end

-- The loads have changed, so another agent may be the best one for the next task of a list.
local function offer_next(list)
  local id = redis.call('ZRANGE', KEY.pickList(list), 0, 0)[1]
  if not id then return redis.call('ZREM', KEY.routes, list) end
  local task = read_task(id)
  local agent = task.state == 'ready' and is_route(list) and lazy.lists.free_agent(id, task)
  if agent then lazy.lists.wake(agent.instance) end
end

local answers = { ready }
write_after(function()
  for i = 4, #ARGV, 6 do
    answers[#answers + 1] = pick(unpack(ARGV, i, i + 5))
  end
end, function()
  write_index('SADD', batch.held)
  write_index('ZREM', batch.not_ready)
end)
for _, list in ipairs(visited) do
  offer_next(list)
end
flush_notices()
return answers
