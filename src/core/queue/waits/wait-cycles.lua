-- Finds cycles of tasks that wait for each other without a timeout. Loaded by suspended.lua when a task starts to wait
-- for a task that is itself waiting.

-- @include core/queue/task/common
-- @include blockers

-- The maximum number of tasks that one call visits. Further tasks are assumed not to be waiting.
local MAX_VISITED = 1000

-- Reads a task's wait. `left` is how many targets must finish before it resumes; 0 if it is not waiting for tasks. A
-- target other than a task, such as an approval, has no record and counts as not waiting.
local function read_wait(id, budget)
  local no_wait = { targets = {}, left = 0, waiters = {} }
  if budget < 0 then return no_wait end
  local task = HMGET(KEY.task(id), TASK.state, TASK.resumes_on, TASK.resumes_at, TASK.order_key)
  local is_blocked = task.state == 'blocked'
  if not is_blocked and task.state ~= 'suspended' or task.resumes_at then return no_wait end
  local open = KEY.open(id)
  if redis.call('SCARD', open) > budget then return no_wait end
  local targets = redis.call('SMEMBERS', open)
  if is_blocked then targets = blockers(id, targets, task.order_key) end
  table.sort(targets)
  return { targets = targets, left = task.resumes_on == 'any' and 1 or #targets, waiters = {} }
end

-- The shortest path from a task back to itself through stuck tasks.
local function shortest_cycle(id, waits)
  local from, found, i = {}, { id }, 1
  while found[i] do
    for _, target in ipairs(waits[found[i]].targets) do
      if target == id then
        local way, at = {}, found[i]
        while at do
          table.insert(way, 1, at)
          at = from[at]
        end
        return way
      end
      if waits[target].left > 0 and not from[target] then
        from[target] = found[i]
        found[#found + 1] = target
      end
    end
    i = i + 1
  end
end

-- `any`: `id` needs only one of the targets.
-- -> the ids in a cycle starting at `id`, each waiting for the next | nil: no cycle
local function find_cycle(id, targets, any)
  local waits = { [id] = { targets = targets, left = any and 1 or #targets, waiters = {} } }
  local found, unblocked, budget, i = { id }, {}, MAX_VISITED, 1
  while found[i] do
    for _, target in ipairs(waits[found[i]].targets) do
      if not waits[target] then
        budget = budget - 1
        waits[target] = read_wait(target, budget)
        found[#found + 1] = target
        if waits[target].left == 0 then unblocked[#unblocked + 1] = target end
      end
      table.insert(waits[target].waiters, found[i])
    end
    i = i + 1
  end
  i = 1
  while unblocked[i] do
    for _, waiter in ipairs(waits[unblocked[i]].waiters) do
      waits[waiter].left = waits[waiter].left - 1
      if waits[waiter].left == 0 then unblocked[#unblocked + 1] = waiter end
    end
    i = i + 1
  end
  return waits[id].left > 0 and shortest_cycle(id, waits) or nil
end

-- Checks whether a new wait would deadlock. If so, the cycle is recorded with the task, whose handler reruns and
-- receives it as an error (engine/completions.ts).
local function closes_cycle(id, targets, any)
  local cycle = find_cycle(id, targets, any)
  if not cycle then return false end
  local tasks = {}
  for n, task in ipairs(cycle) do
    tasks[n] = '["' .. task .. '","' .. redis.call('HGET', KEY.task(task), TASK.capability) .. '"]'
  end
  local kept = redis.call('HGET', KEY.once(id), '#circles')
  redis.call(
    'HSET',
    KEY.once(id),
    '#circles',
    (kept and string.sub(kept, 1, -2) .. ',' or '[') .. '[' .. table.concat(tasks, ',') .. ']]'
  )
  return true
end

return { find = find_cycle, closes = closes_cycle }
