-- The list of a route has its ready tasks for which no fitting agent had a free slot. Included by reserve.lua.
--
-- A listed task has no message. Agents pick it when a slot becomes free (pick.lua). For agents that do not, a manager
-- dispatches the first task of each list regularly (due.lua), and each success makes two more tasks due.

-- @include core/queue/registry/common
-- @lazy routes

local ROUTES = PREFIX .. ':waiters:#routes'
-- As ROUTE_CHECK_MS in due.lua.
local ROUTE_CHECK_MS = 500
-- The ready index is only a fallback for a listed task.
local PARKED_MS = 600000
local MAX_NOTIFIED = 1000

local function list_of(route) return PREFIX .. ':waiters:#pick:' .. route end

-- As pick_band in the task scripts.
local function score_of(task)
  return (2 * task.priority + ((tonumber(task.attempt) or 0) > 0 and 0 or 1)) * 1e13 + task.ready_at
end

-- A task that arrives must not overtake the listed ones. Those are dispatched in order.
local function is_behind(route, task)
  local first = task.listed_in ~= route and redis.call('ZRANGE', list_of(route), 0, 0, 'WITHSCORES')[2]
  return first and tonumber(first) <= score_of(task)
end

local function leave_list(id, key, task)
  redis.call('ZREM', list_of(task.listed_in), id)
  redis.call('HDEL', key, TASK.listed_in)
end

local notified = {}
local function notify_agents(route, needs)
  if notified[route] then return end
  notified[route] = true
  local offers = redis.call('HRANDFIELD', PREFIX .. ':offers:' .. needs.capability, MAX_NOTIFIED, 'WITHVALUES')
  for i = 2, #offers, 2 do
    local instance = string.match(offers[i], ' (.*)')
    if routes().fits(instance, needs) then
      redis.call('PUBLISH', PREFIX .. ':instance:' .. instance, '[{"kind":"picks"}]')
    end
  end
end

local function wait_in_list(id, key, task, route, needs)
  if task.listed_in and task.listed_in ~= route then leave_list(id, key, task) end
  redis.call('ZADD', list_of(route), ms(score_of(task)), id)
  redis.call('HSET', key, TASK.listed_in, route)
  -- Agents that know the first task of a list follow the list until it is empty. The regular dispatch repeats the notice.
  if redis.call('ZRANK', list_of(route), id) == 0 then notify_agents(route, needs) end
  redis.call('ZADD', ROUTES, 'NX', ms(now + ROUTE_CHECK_MS), route)
  redis.call('ZADD', PREFIX .. ':ready:p' .. task.priority, 'XX', ms(now + PARKED_MS), id)
end

-- By route: how many of its listed tasks have got a slot in this call.
local placed = {}
local function take_from_list(id, key, task)
  leave_list(id, key, task)
  placed[task.listed_in] = (placed[task.listed_in] or 0) + 1
end

local function wake_successors()
  for route, count in pairs(placed) do
    local entries = redis.call('ZRANGE', list_of(route), 0, 2 * count - 1, 'WITHSCORES')
    for i = 1, #entries, 2 do
      redis.call('ZADD', PREFIX .. ':ready:p' .. math.floor(entries[i + 1] / 2e13), 'XX', ms(now), entries[i])
    end
  end
end
