#!lua flags=no-writes
-- Counts the tasks whose last attempt was deferred with one of some error codes, and that wait for the next.
--
-- ARGV[4..]: the longest deferral in ms, maximum number of tasks to scan among timers and among ready tasks, the codes
-- Reply: 1 if tasks were left out | 0, the capabilities with a task that waits to retry for any reason, then for each
--   group: {capability, count, one of its tasks, JSON of its error}

-- @include core/policies/backlog/groups

local horizon, limit = now + tonumber(ARGV[4]), tonumber(ARGV[5])
local codes, groups, in_order, is_seen = {}, {}, {}, {}
local retrying, has_retrying = {}, {}
for i = 6, #ARGV do
  local deferral_code = ARGV[i]
  codes[deferral_code] = true
end

local function count(ids, state)
  for _, id in ipairs(ids) do
    local task = HMGET(KEY.task(id), TASK.error, TASK.state, TASK.capability, TASK.due_at, TASK.suspended_at)
    local code = task.error and task.state == state and not is_seen[id] and string.match(task.error, '"code":"([^"]*)"')
    is_seen[id] = true
    if task.state == 'retrying' and not has_retrying[task.capability] then
      has_retrying[task.capability], retrying[#retrying + 1] = true, task.capability
    end
    -- A task keeps its error when it continues, and is ready again after each later suspension.
    if codes[code] and (state == 'retrying' or tonumber(task.due_at or 0) > tonumber(task.suspended_at or 0)) then
      local name = task.capability .. ' ' .. code .. ' ' .. (string.match(task.error, "by version '([^']*)'") or '')
      if not groups[name] then
        groups[name] = { capability = task.capability, tasks = 0, example = id, error = task.error }
        in_order[#in_order + 1] = groups[name]
      end
      groups[name].tasks = groups[name].tasks + 1
    end
  end
end

local timed = redis.call('ZRANGEBYSCORE', KEY.timers, '-inf', horizon, 'LIMIT', 0, limit)
count(timed, 'retrying')
-- Most later timers are sleeps and delays, so fewer of them are read.
count(redis.call('ZRANGEBYSCORE', KEY.timers, horizon, '+inf', 'LIMIT', 0, math.ceil(limit / 10)), 'retrying')

local left, is_read = limit, {}
local function count_ready(key, min, max)
  if left == 0 or is_read[key .. min] then return end
  is_read[key .. min] = true
  local ids = redis.call('ZRANGEBYSCORE', key, min, max, 'LIMIT', 0, left)
  count(ids, 'ready')
  left = left - #ids
end

local function count_started(list, class) count_ready(KEY.pickList(list), band_range(pick_band(class, true))) end

-- A deferred task has started, so it is in a pick list unless a gate withholds it. A backlog of new tasks is not read.
for _, name in ipairs(redis.call('ZRANGE', KEY.backlogGroups, '-', '(~', 'BYLEX', 'LIMIT', 0, limit)) do
  local route, class, kind = decode_group(name)
  local capability, _, _, _, _, agent = decode_route(route)
  if kind == 'ready' then count_started(agent == '' and capability or own_list(agent), class) end
  if kind == 'withheld' then count_ready(KEY.backlogGroup(name), '-inf', '+inf') end
end
for _, route in ipairs(redis.call('ZRANGE', KEY.routes, 0, limit - 1)) do
  for class = 0, 3 do
    count_started(route, class)
  end
end
local is_more = #timed == limit or left == 0
local reply = { is_more and 1 or 0, retrying }
for _, group in ipairs(in_order) do
  reply[#reply + 1] = { group.capability, group.tasks, group.example, group.error }
end
return reply
