-- Grants an agent the first task of a class in its pick lists (routing/pick-lists.ts), ahead of the task's message. That
-- message is then spare, and claim.lua drops it. A task that cannot start leaves its list, and waits for its message.
-- The tasks in the list of a route have no message.
--
-- ARGV[4..], per request:
--   holder: the agent's instance
--   kind: "started" | "addressed"
--   class
--   agent
--   failing: capabilities whose tasks are skipped unless they have a route, separated by spaces
--   capabilities, separated by spaces
-- Reply, per request: {} | {ready task, grant, {tasks that are now ready, because the start made room}}

-- @include core/queue/task/prelude
-- @include core/queue/deliver/old-messages
-- @include core/queue/graph/cancellation/cancel-gate
-- @include core/queue/attempt/start

-- The maximum number of outdated entries that one request removes, and of tasks that it skips in one list.
local MAX_SKIPPED = 100

local function decode_request(holder, kind, class, agent, failing, capabilities)
  return {
    holder = holder,
    kind = kind,
    class = class,
    own_list = '@' .. agent,
    failing = failing,
    capabilities = capabilities,
  }
end

local function is_failing(request, capability) return is_listed_in(request.failing, capability, ' ') end

local lists_by_scope = {}
local function lists_of(request)
  local holder = request.holder
  local scope = table.concat({ holder, request.own_list, request.kind, request.failing, request.capabilities }, ';')
  if lists_by_scope[scope] then return lists_by_scope[scope] end
  local names, offered = { request.own_list }, {}
  for capability in string.gmatch(request.capabilities, '%S+') do
    offered[capability] = true
    local is_wanted = request.kind == 'started' and not is_failing(request, capability)
    if is_wanted and not (has_releases() and lazy.routes.is_superseded(holder, capability)) then
      names[#names + 1] = capability
    end
  end
  if next(offered) and redis.call('EXISTS', KEY.routes) == 1 then
    for _, route in ipairs(lazy.routes.routes_for(holder, offered)) do
      names[#names + 1] = route
    end
  end
  lists_by_scope[scope] = names
  return names
end

-- By list and band: whether this call has found it empty.
local is_empty = {}

-- `skipped`: by list, how many of its first tasks are left to other agents.
-- -> the id and the list of the task that has been due for longest | nil
local function first_listed(names, band, skipped)
  local id, list, oldest
  for _, name in ipairs(names) do
    local offset, part = skipped[name] or 0, name .. ' ' .. digits(band)
    if offset < MAX_SKIPPED and not is_empty[part] then
      local from, to = digits(band), digits(band + now)
      local first, score =
        unpack(redis.call('ZRANGEBYSCORE', KEY.pickList(name), from, to, 'WITHSCORES', 'LIMIT', digits(offset), '1'))
      is_empty[part] = not first and offset == 0
      if first and (not id or tonumber(score) < oldest) then
        id, list, oldest = first, name, tonumber(score)
      end
    end
  end
  return id, list
end

-- Whether the task stays in its list for another agent, or for later.
local function is_skipped(request, id, task, list)
  if task.listed_in ~= list then return false end
  if list == request.own_list and is_failing(request, task.capability) then return true end
  local reason = lazy.agents.refusal(request.holder, id, task, 'request')
  -- A task for which the agent is unfit is not skipped: it fails to start, and so leaves this list.
  return reason ~= nil and reason ~= 'unfit'
end

-- An entry may be stale, as for a task that was changed before 0.4.
local function is_pickable(request, task, list)
  local is_due = task.state == 'retrying' and task.due_at and tonumber(task.due_at) <= now
  if task.state ~= 'ready' and not is_due or task.priority ~= request.class then return false end
  return list == pick_list_of(task) or list == '@' .. (task.reserved_agent or '')
end

local function record_spare(id, task)
  mark_spare(id, task)
  -- So that a manager can purge the queue if no agent consumes it.
  if not task.assigned_to then redis.call('HINCRBY', KEY.leftovers, task.capability, 1) end
end

local function start_listed(request, id, task, list)
  if not is_pickable(request, task, list) then return nil end
  local is_retry = task.state == 'retrying'
  if is_retry then task.ready_at = task.due_at end
  local grant = try_start(id, task, request.holder)
  if not grant then return nil end
  if is_retry then redis.call('ZREM', KEY.timers, id) end
  record_spare(id, task)
  return grant
end

-- A manager dispatches the task if it is still ready afterwards.
local function start_routed(request, id, task, route)
  if task.state ~= 'ready' or task.listed_in ~= route then return nil end
  local grant = start_or_wait(id, task, request.holder, {})
  if not grant and task.state == 'ready' and not task.withheld_by then
    redis.call('ZADD', KEY.ready(task.priority), NOW, id)
  end
  return grant
end

-- -> the description of a task and its grant | nil
local function pick_in_band(request, is_started)
  local names, band, skipped, removed = lists_of(request), pick_band(request.class, is_started), {}, 0
  while removed < MAX_SKIPPED do
    local id, list = first_listed(names, band, skipped)
    if not id then return nil end
    local task = read_task(id)
    if is_skipped(request, id, task, list) then
      skipped[list] = (skipped[list] or 0) + 1
    else
      if task.listed_in ~= list then redis.call('ZREM', KEY.pickList(list), id) end
      local grant = (is_route(list) and start_routed or start_listed)(request, id, task, list)
      if grant then return describe(id, task), grant end
      if task.listed_in == list then unlist(id, task) end
      removed = removed + 1
    end
  end
end

local is_leased = {}
local function pick(request)
  local holder = request.holder
  if lazy.agents.unavailability(holder, 'request') then return {} end
  local described, grant = pick_in_band(request, true)
  if not grant and request.kind == 'addressed' then
    described, grant = pick_in_band(request, false)
  end
  if not grant then return {} end
  -- As in claim.lua: without a lease, no manager would reclaim the task.
  is_leased[holder] = is_leased[holder] or redis.call('ZADD', KEY.instances, 'NX', 1, holder)
  local ready = {}
  policies.admit(BUDGET, ready)
  if #ready > 0 then is_empty = {} end
  return { described, grant, ready }
end

local answers = {}
for i = 4, #ARGV, 6 do
  answers[#answers + 1] = pick(decode_request(unpack(ARGV, i, i + 5)))
end
policies.flush()
flush_notices()
return answers
