-- The list of a route has its ready tasks for which no agent had a free slot.
--
-- A listed task has no message. Agents pick it when a slot becomes free (pick.lua). For agents that do not, a manager
-- dispatches the first task of each list regularly (check-routes.lua), and each success makes two more tasks due.

-- @include core/queue/task/common

-- The ready index is only a fallback for a listed task. Its checks after the first are deferred.
local PARKED_MS = 600000
local MAX_NOTIFIED = 1000

local function band_of(task) return pick_band(task.priority, (tonumber(task.attempt) or 0) > 0) end
local function score_of(task) return band_of(task) + task.ready_at end

-- By route: the score of its first task, or infinity.
local first_scores = {}
local function first_score(route)
  if not first_scores[route] then
    local _, score = unpack(redis.call('ZRANGE', KEY.pickList(route), 0, 0, 'WITHSCORES'))
    first_scores[route] = tonumber(score) or math.huge
  end
  return first_scores[route]
end

-- A task that arrives must not overtake the listed ones. A listed task is dispatched in its turn, but a more urgent one
-- may have arrived since.
local function is_behind(route, task)
  if task.listed_in == route then return first_score(route) < pick_band(task.priority, true) end
  return first_score(route) <= score_of(task)
end

local function move_to_list(id, task, name)
  if task.listed_in and task.listed_in ~= name then
    first_scores[task.listed_in] = nil
    redis.call('ZREM', KEY.pickList(task.listed_in), id)
  end
  redis.call('ZADD', KEY.pickList(name), digits(score_of(task)), id)
  redis.call('HSET', KEY.task(id), TASK.listed_in, name)
  if chosen_release(name) ~= chosen_release(task.listed_in) then lazy.backlog.update(id) end
end

local is_recorded, is_announced = {}, {}
local function wait_in_list(id, task, route)
  local is_first = score_of(task) <= first_score(route)
  local check_at = now + PARKED_MS + (task.listed_in == route and DEFERRED_MS or 0)
  move_to_list(id, task, route)
  redis.call('ZADD', KEY.ready(task.priority), 'XX', digits(check_at), id)
  if not is_recorded[route] then redis.call('ZADD', KEY.routes, 'NX', digits(now + lazy.routes.CHECK_MS), route) end
  is_recorded[route] = true
  if is_first then first_scores[route] = score_of(task) end
  -- Agents that know the first task of a list follow the list until it is empty. The regular dispatch repeats the notice.
  if not is_first or is_announced[route] then return end
  is_announced[route] = true
  local needs = lazy.pins.needs_of(id, task)
  for _, agent in ipairs(lazy.agents.offering(task.capability, MAX_NOTIFIED)) do
    if lazy.routes.fits(agent.instance, needs) then notify(agent.instance, '{"kind":"picks"}') end
  end
end

-- By route: how many of its listed tasks have got a slot in this call.
local placed = {}

-- The agent may be about to pick for that slot. It finds the task in its own list, and so takes no less urgent one.
local function take_from_list(id, task, agent)
  placed[task.listed_in] = (placed[task.listed_in] or 0) + 1
  move_to_list(id, task, '@' .. agent)
end

local function wake_successors()
  for route, count in pairs(placed) do
    local entries = redis.call('ZRANGE', KEY.pickList(route), 0, 2 * count - 1, 'WITHSCORES')
    for i = 1, #entries, 2 do
      redis.call('ZADD', KEY.ready(math.floor(entries[i + 1] / pick_band(1, true))), 'XX', NOW, entries[i])
    end
  end
end
