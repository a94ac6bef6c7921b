#!lua flags=no-writes
-- Counts the tasks whose last attempt was deferred with one of some error codes, and that wait for the next.
--
-- ARGV[4..]: the longest deferral in ms, maximum number of tasks to scan among timers and among ready tasks, the codes
-- Reply: 1 if tasks were left out | 0, then for each group: {capability, count, one of its tasks, JSON of its error}

-- @include core/queue/tasks/redis/lua/common

local horizon, limit = now + tonumber(ARGV[4]), tonumber(ARGV[5])
local codes, groups, in_order = {}, {}, {}
for i = 6, #ARGV do
  local deferral_code = ARGV[i]
  codes[deferral_code] = true
end

local function count(ids, state)
  for _, id in ipairs(ids) do
    local task = HMGET(key_of('task', id), TASK.error, TASK.state, TASK.capability, TASK.due_at, TASK.suspended_at)
    local code = task.error and task.state == state and string.match(task.error, '"code":"([^"]*)"')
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

local timed = redis.call('ZRANGEBYSCORE', PREFIX .. ':timers', '-inf', horizon, 'LIMIT', 0, limit)
count(timed, 'retrying')
local left = limit
for class = 0, 3 do
  local ids = left > 0 and redis.call('ZRANGE', ready_key(class), 0, left - 1) or {}
  count(ids, 'ready')
  left = left - #ids
end
local is_more = #timed == limit or left == 0
local reply = { is_more and 1 or 0 }
for _, group in ipairs(in_order) do
  reply[#reply + 1] = { group.capability, group.tasks, group.example, group.error }
end
return reply
