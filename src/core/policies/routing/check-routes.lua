-- Makes the first task of each route due. A lazy module.

local ROUTES, ROUTES_PER_CALL = KEY.routes, 50

-- Makes the first task of a list due, and those before it that have another route by now. -> whether it has found one
local function make_first_due(route)
  for _, id in ipairs(redis.call('ZRANGE', KEY.pickList(route), 0, BUDGET - 1)) do
    local task = read_task(id)
    local is_waiting = task.listed_in == route and task.state == 'ready' and not task.withheld_by
    if is_waiting then redis.call('ZADD', KEY.ready(task.priority), 'XX', NOW, id) end
    if is_waiting and policies.route(id, task) == route then return true end
    if task.listed_in == route then
      unlist(id, task)
    else
      redis.call('ZREM', KEY.pickList(route), id)
    end
  end
  return false
end

return function()
  for _, route in ipairs(redis.call('ZRANGEBYSCORE', ROUTES, '-inf', now, 'LIMIT', 0, ROUTES_PER_CALL)) do
    -- A pause would withhold the first tasks one by one, and agents would pick the last ones when it ends.
    local is_paused = has_gates() and redis.call('SISMEMBER', KEY.paused, (decode_route(route))) == 1
    local is_done = is_paused or make_first_due(route)
    if redis.call('EXISTS', KEY.pickList(route)) == 0 then
      redis.call('ZREM', ROUTES, route)
    else
      redis.call('ZADD', ROUTES, digits(now + (is_done and lazy.routes.CHECK_MS or 0)), route)
    end
  end
end
