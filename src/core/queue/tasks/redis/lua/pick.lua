-- Grants an agent the first task of a class in its pick lists (rules/pick-lists.ts), ahead of the task's message. That
-- message is then spare, and claim.lua drops it. A task that cannot start leaves its list, and waits for its message.
-- The tasks in the list of a route have no message.
--
-- ARGV[4..]:
--   holder: the agent's instance
--   level: the index of its level of defaults
--   kind: "started" | "addressed"
--   class
--   agent
--   capabilities whose tasks are skipped unless they have a route, separated by spaces
--   capabilities
-- Reply: {} | {ready task, grant, {tasks that are now ready, because the start made room}}

-- @include prelude
-- @include cancel-gate
-- @include core/queue/admission/start

local holder, level, kind, class, agent, failing = unpack(ARGV, 4, 9)
-- The maximum number of outdated entries that one call removes, and of failing ones that it skips.
local MAX_SKIPPED = 100
local SPARE_MS = 30 * 86400000
if is_draining(holder) then return {} end

local function is_failing(capability) return string.find(' ' .. failing .. ' ', ' ' .. capability .. ' ', 1, true) end

local names, offered = { '@' .. agent }, {}
for i = 10, #ARGV do
  offered[ARGV[i]] = true
  if
    kind == 'started'
    and not is_failing(ARGV[i])
    and not (has_releases() and routes().is_superseded(holder, ARGV[i]))
  then
    names[#names + 1] = ARGV[i]
  end
end
if ARGV[10] and redis.call('EXISTS', PREFIX .. ':waiters:#routes') == 1 then
  for _, route in ipairs(routes().routes_for(holder, offered)) do
    names[#names + 1] = route
  end
end

-- -> the id and the score | nil
local function first_in(name, band)
  local skips = failing ~= '' and name == names[1]
  local found = redis.call(
    'ZRANGEBYSCORE',
    pick_list(name),
    digits(band),
    digits(band + now),
    'WITHSCORES',
    'LIMIT',
    0,
    skips and MAX_SKIPPED or 1
  )
  for i = 1, #found, 2 do
    local capability = skips and redis.call('HGET', key_of('task', found[i]), TASK.capability)
    if not capability or not is_failing(capability) then return found[i], found[i + 1] end
  end
end

-- -> the id and the list of the task that has been due for longest | nil
local function first_listed(is_started)
  local band, id, list, oldest = pick_band(class, is_started), nil, nil, nil
  for _, name in ipairs(names) do
    local first, score = first_in(name, band)
    if first and (not id or tonumber(score) < oldest) then
      id, list, oldest = first, name, tonumber(score)
    end
  end
  return id, list
end

-- An eager agent would run the spare message. One that has left may return.
local function has_eager_agent(capability)
  return limits().has_bus_only_agent(capability) or redis.call('EXISTS', PREFIX .. ':turns:bus:' .. capability) == 1
end

-- An earlier version changes a task without updating its entry.
local function is_pickable(task, list)
  local is_due = task.state == 'retrying' and task.due_at and tonumber(task.due_at) <= now
  if task.state ~= 'ready' and not is_due or task.priority ~= class or pick_list_of(task) ~= list then return false end
  -- A routed task that has a slot at another agent is about to start there.
  if task.reserved_agent and task.reserved_agent ~= agent then return false end
  return task.assigned_to or not has_eager_agent(task.capability)
end

-- The record of the task may be deleted before its message arrives, which would then store and run the task again.
local function record_spare(id, task)
  redis.call('ZADD', SPARE, NOW, id .. ' ' .. ((tonumber(task.attempt) or 0) + 1))
  redis.call('ZREMRANGEBYSCORE', SPARE, '-inf', digits(now - SPARE_MS))
  redis.call('PEXPIRE', SPARE, digits(SPARE_MS))
  -- So that a manager can purge the queue if no agent consumes it.
  if not task.assigned_to then redis.pcall('HINCRBY', PREFIX .. ':leftovers', task.capability, 1) end
end

local function start(id, task)
  local is_retry = task.state == 'retrying'
  if is_retry then task.ready_at = task.due_at end
  local grant = try_start(id, task, holder, level)
  if not grant then return nil end
  if is_retry then redis.call('ZREM', PREFIX .. ':timers', id) end
  -- A routed task has no message until it has a slot.
  if task.assigned_to or not task.least_connections or task.reserved_agent then record_spare(id, task) end
  return grant
end

-- A manager dispatches the task if it is still ready afterwards.
local function start_routed(id, task, route)
  if task.state ~= 'ready' or task.listed_in ~= route then return nil end
  local grant = start_or_wait(id, task, holder, level, {})
  if not grant and task.state == 'ready' and not task.withheld_by then
    redis.call('ZADD', ready_key(task.priority), NOW, id)
  end
  return grant
end

local answer = {}
for _ = 1, MAX_SKIPPED do
  local id, list = first_listed(true)
  if not id and kind == 'addressed' then
    id, list = first_listed(false)
  end
  if not id then break end
  local task = read_task(id)
  local grant
  if is_route(list) then
    grant = start_routed(id, task, list)
  else
    grant = is_pickable(task, list) and start(id, task)
  end
  if task.listed_in == list then
    unlist(id, task)
  else
    redis.call('ZREM', pick_list(list), id)
  end
  if grant then
    -- As in claim.lua: without a lease, no manager would reclaim the task.
    redis.call('ZADD', PREFIX .. ':instances', 'NX', 1, holder)
    answer = { describe(id, task), grant, {} }
    admit_freed(BUDGET, answer[3])
    break
  end
end
admit_later()
flush_notices()
return answer
