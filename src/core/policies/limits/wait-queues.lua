-- The wait queues of a limit: by class with the starvation bound, then round-robin by tenant, then by age. Part of the
-- module lazy.limits.
--
-- Tasks wait in the main line of their class, which is named like the limit. Those that wait only for their own agents
-- move to the side line of their route, 'openai#review', so that others can pass. The lines of a class share one
-- round-robin.
--
-- A suspended task that resumes needs a slot but no token. While it waits it is also listed in `resumed`, so that it can
-- overtake tasks that wait for a token.

-- @include core/queue/task/common
-- @include hash-writes
-- @include capacity
-- @include invitations
-- @include class-order

-- Greater than any time, so that `resumed` is ordered by class first.
local CLASS_MS = 1e13
-- The smallest step that a score of this size can represent. It orders the tasks that arrive in one ms.
local TIE = 1 / 4096

-- By limit: whether `resumed` may list a task. Read once per call.
local lists_resumed = {}
local function may_have_resumed(key)
  if lists_resumed[key] == nil then lists_resumed[key] = redis.call('EXISTS', KEY.resumed(key)) == 1 end
  return lists_resumed[key]
end

-- -> the routes that have a side line, as a set. Read once per call.
local side_routes = {}
local function side_routes_of(key)
  if not side_routes[key] then
    side_routes[key] = {}
    for _, route in ipairs(redis.call('SMEMBERS', KEY.sideLines(key))) do
      side_routes[key][route] = true
    end
  end
  return side_routes[key]
end

-- By class and line: the result of first_in_line. Functions that change a line remove its entry.
local first_of = { [0] = {}, {}, {}, {} }

-- The names of the lines of a class.
local function lines_of(key, class)
  local lines = { key }
  for route in pairs(side_routes_of(key)) do
    if string.sub(route, 1, 1) == digits(tonumber(class)) then lines[#lines + 1] = key .. string.sub(route, 2) end
  end
  return lines
end

-- The line in which a waiting task is.
local function line_of(id, key, task)
  local side = side_routes_of(key)[route_of(task)] and key .. queue_name(task)
  return side and redis.call('ZSCORE', KEY.waiting(task.priority, side, task.tenant or ''), id) and side or key
end

local function has_main_line(key)
  return redis.call('EXISTS', KEY.turns(0, key), KEY.turns(1, key), KEY.turns(2, key), KEY.turns(3, key)) > 0
end

-- Whether a new task must let waiting tasks go first. Those that wait for other agents do not count.
local function has_queue_ahead(key, task)
  if has_main_line(key) then return true end
  local routes, is_backed_up = side_routes_of(key), {}
  if routes[route_of(task)] then return true end
  for _, invitation in pairs(next(routes) and invitations_of(key) or {}) do
    is_backed_up[invitation.route] = true
  end
  for route in pairs(routes) do
    if not is_backed_up[route] then return true end
  end
  return false
end

-- For a task that arrives in this ms.
local function set_age(id, task, age)
  task.limited_at = exactly(math.min(age, now + 1 - TIE))
  redis.call('HSET', KEY.task(id), TASK.limited_at, task.limited_at)
end

-- A task's score in a sorted set of waiting tasks: when it first could have started. It keeps that across attempts.
-- `is_new`: it goes behind the tasks that arrived in the same ms.
local function age_in(index, id, task, is_new)
  if is_new then
    local last = redis.call('ZREVRANGEBYSCORE', index, '(' .. digits(now + 1), NOW, 'WITHSCORES', 'LIMIT', 0, 1)[2]
    set_age(id, task, (tonumber(last) or now) + TIE)
  end
  return task.limited_at or task.submitted_at
end

-- How far a task moves its tenant back in the round-robin. Tenants share a rate by tokens, not by tasks.
local function turns_for(key, weight) return math.max(1, math.min(weight, read_limit(key).tokens or 1)) end

local function last_turn_of(key, class)
  local turns, field = read_limit(key).last_turns, LIMIT.last_turn .. class
  turns[field] = turns[field] or tonumber(redis.call('HGET', KEY.limit(key), field)) or 0
  return turns[field]
end

-- `turn`: false deletes it.
local function set_last_turn(key, class, turn)
  local field = LIMIT.last_turn .. class
  read_limit(key).last_turns[field] = turn or 0
  change_hash(KEY.limit(key), { [field] = turn and digits(turn) })
end

-- `class_order`: false deletes it.
local function set_class_order(key, class_order)
  local limit = read_limit(key)
  if limit.class_order ~= class_order then change_hash(KEY.limit(key), { [LIMIT.class_order] = class_order }) end
  limit.class_order = class_order
end

-- A tenant that had no waiting tasks is placed after the last turn served, so it cannot save up turns.
local function turn_of(key, class, tenant, weight)
  for _, line in ipairs(lines_of(key, class)) do
    local turn = redis.call('ZSCORE', KEY.turns(class, line), tenant)
    if turn then return turn end
  end
  return digits(last_turn_of(key, class) + turns_for(key, weight))
end

-- By waiting_key: whether this call has seen that the tenant has a turn in the line.
local has_turn = {}

local function join_line(id, key, line, task, is_new)
  local class, tenant, weight = task.priority, task.tenant or '', weight_at(task, key)
  first_of[tonumber(class)][line] = nil
  local waiting = KEY.waiting(class, line, tenant)
  if not has_turn[waiting] and not redis.call('ZSCORE', KEY.turns(class, line), tenant) then
    redis.call('ZADD', KEY.turns(class, line), turn_of(key, class, tenant, weight), tenant)
  end
  has_turn[waiting], has_lines[key] = true, true
  local since = age_in(waiting, id, task, is_new)
  redis.call('ZADD', waiting, 'NX', since, id)
  if weight == 0 then
    lists_resumed[key] = true
    redis.call('ZADD', KEY.resumed(key), digits(class * CLASS_MS + math.floor(since)), id)
  end
  if line ~= key and not side_routes_of(key)[route_of(task)] then
    side_routes_of(key)[route_of(task)] = true
    redis.call('SADD', KEY.sideLines(key), route_of(task))
  end
  if not read_limit(key).is_defined then redis.call('SADD', KEY.limits, key) end
end

-- Also removes the turn of a tenant, the line, and the last turn of a class, once they have no more waiting tasks.
local function remove_from_line(id, key, line, class, tenant)
  local waiting, turns = KEY.waiting(class, line, tenant), KEY.turns(class, line)
  first_of[tonumber(class)][line] = nil
  redis.call('ZREM', waiting, id)
  if redis.call('EXISTS', waiting) == 1 then return end
  redis.call('ZREM', turns, tenant)
  has_turn[waiting] = nil
  if redis.call('EXISTS', turns) == 1 then return end
  has_lines[key] = nil
  if line ~= key then
    local route = class .. string.sub(line, #key + 1)
    side_routes_of(key)[route] = nil
    redis.call('SREM', KEY.sideLines(key), route)
  end
  if #lines_of(key, class) > 1 or redis.call('EXISTS', KEY.turns(class, key)) == 1 then return end
  set_last_turn(key, class, false)
  if has_waiting(key) then return end
  set_class_order(key, false)
  delete_if_idle(key)
end

local function leave_line(id, key, line, class, tenant)
  if may_have_resumed(key) then redis.call('ZREM', KEY.resumed(key), id) end
  remove_from_line(id, key, line, class, tenant)
end

local function leave_wait_queue(id, key, task)
  leave_line(id, key, line_of(id, key, task), task.priority, task.tenant or '')
end

-- Adds a task to a limit's wait queue, and makes sure that the limit is checked when the task may fit.
local function wait_at_limit(id, task, key, is_new)
  local wait = ms_until_room(key, id, task)
  local is_aside = side_routes_of(key)[route_of(task)] or wait and wait > 0 and not ms_until_shared_room(key, id, task)
  join_line(id, key, is_aside and key .. queue_name(task) or key, task, is_new)
  if wait ~= 0 and key ~= admitting then check_limit_at(key, now + (wait or 0)) end
end

local function move_aside(id, key, task)
  join_line(id, key, key .. queue_name(task), task)
  remove_from_line(id, key, key, task.priority, task.tenant or '')
end

local function precedes(a, b)
  if a.turn ~= b.turn then return a.turn < b.turn end
  return a.since < b.since or a.since == b.since and a.id < b.id
end

-- -> as for first_waiting | false if a main line is empty
local function first_in_line(key, line, class)
  local firsts = first_of[class]
  if firsts[line] == nil then
    local tenant, turn = unpack(redis.call('ZRANGE', KEY.turns(class, line), '0', '0', 'WITHSCORES'))
    firsts[line] = false
    if tenant or line ~= key then
      local id, since = unpack(redis.call('ZRANGE', KEY.waiting(class, line, tenant or ''), '0', '0', 'WITHSCORES'))
      firsts[line] = {
        id = id or '',
        line = line,
        class = class,
        tenant = tenant or '',
        turn = tonumber(turn) or 0,
        since = tonumber(since) or 0,
      }
    end
  end
  return firsts[line]
end

-- The task whose turn it is. `passed`: the set of side lines to pass over, as '<class><line>'.
-- -> { id ('' if its line is damaged), line, class, tenant, turn, class_order } | nil
local function first_waiting(key, passed)
  local heads = {}
  for class = 0, 3 do
    for _, line in ipairs(lines_of(key, class)) do
      local waiter = first_in_line(key, line, class)
      if waiter and not passed[class .. line] and (not heads[class] or precedes(waiter, heads[class])) then
        heads[class] = waiter
      end
    end
  end
  local class, class_order = next_class(read_limit(key).class_order, heads)
  if class then heads[class].class_order = class_order end
  return class and heads[class]
end

-- `waiter`: a result of first_waiting. A line that was passed over has saved up no turns.
local function use_turn(key, waiter, weight)
  local turn = math.max(waiter.turn, last_turn_of(key, waiter.class))
  set_last_turn(key, waiter.class, turn)
  for _, line in ipairs(lines_of(key, waiter.class)) do
    if first_of[waiter.class][line] ~= false then
      first_of[waiter.class][line] = nil
      redis.call('ZADD', KEY.turns(waiter.class, line), 'XX', digits(turn + turns_for(key, weight)), waiter.tenant)
    end
  end
  set_class_order(key, waiter.class_order)
end

local function is_resumed(key, id) return may_have_resumed(key) and redis.call('ZSCORE', KEY.resumed(key), id) ~= false end

local function first_resumed(key) return may_have_resumed(key) and redis.call('ZRANGE', KEY.resumed(key), 0, 0)[1] end
