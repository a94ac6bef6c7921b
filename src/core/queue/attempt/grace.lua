-- A cancelled task keeps its order key, and what policies have given it, while its handler may still be running: until
-- its agent reports the end, or the grace period is over. A lazy module.
--
-- Retention and purges wait for the end of the period, because a new task with the same id would inherit all that.
-- An entry includes the order key, because the task may still be archived or erased.

-- @include core/queue/task/common

-- Equals GRACE_MS in grace.ts.
local GRACE_MS = 30000

local function entry_of(id, order_key) return encode_task_entry(id, order_key or '') end
local function is_stopping(id, order_key) return redis.call('ZSCORE', KEY.stopping, entry_of(id, order_key)) ~= false end

-- The grace period of a task has reached a phase: 'begun' or renewed, and lasts for `ms`; 'returned': the handler has;
-- or 'over', in which case `task` is nil, since the record may be gone.
-- @hook grace(id, task, phase, ms)

-- Whether a policy keeps something for the task. `until_over`: only until the phase 'over', and otherwise only for a time
-- that the policy measures itself.
-- @hook is_holding(id, task, until_over)

local function is_exclusive(id, task) return task.replaceable or task.order_key or policies.is_holding(id, task, true) end

-- Call before end_task ends a running task. `is_awaited`: other work may have to wait for its handler.
-- -> whether it keeps anything until `finish`
local function begin(id, task, is_awaited)
  policies.grace(id, task, 'begun', GRACE_MS)
  if not is_awaited and not is_exclusive(id, task) then return false end
  redis.call('ZADD', KEY.stopping, now + GRACE_MS, entry_of(id, task.order_key))
  if task.order_key then lazy.order.keep_turn(id, task.order_key) end
  return true
end

-- Whether its handler has not returned, and its grace period is not over.
local function is_running(id, task)
  return (tonumber(redis.call('ZSCORE', KEY.stopping, entry_of(id, task.order_key))) or 0) > now
end

-- Whether the task keeps anything for a handler that may still be running.
local function lasts(id, task)
  return is_running(id, task) and is_exclusive(id, task) or policies.is_holding(id, task, false)
end

-- -> the set of the tasks in their grace period, and of their runs
local function tasks_and_runs()
  local ids = {}
  for _, entry in ipairs(redis.call('ZRANGE', KEY.stopping, 0, -1)) do
    local id = decode_task_entry(entry)
    ids[id], ids[(split(id))] = true, true
  end
  return ids
end

-- The handler has returned. A manager passes on what it had.
local function cut_short(id, task)
  policies.grace(id, task, 'returned')
  redis.call('ZADD', KEY.stopping, 'XX', NOW, entry_of(id, task.order_key))
end

-- The handler is still running, and the next holder of what it has must not start beside it.
local function prolong(id, task, ends)
  policies.grace(id, task, 'begun', ends - now)
  redis.call('ZADD', KEY.stopping, 'XX', 'GT', digits(ends), entry_of(id, task.order_key))
end

local function finish(id, order_key)
  if redis.call('ZREM', KEY.stopping, entry_of(id, order_key)) == 0 then return end
  local task = HMGET(KEY.task(id), TASK.state, TASK.finished_at)
  -- The id belongs to a new task.
  if task.state and not task.finished_at then return end
  if order_key then lazy.order.leave(id, order_key) end
  policies.grace(id, nil, 'over')
end

local function finish_due(max)
  for _, entry in ipairs(redis.call('ZRANGEBYSCORE', KEY.stopping, '-inf', now, 'LIMIT', 0, max)) do
    local id, order_key = decode_task_entry(entry)
    finish(id, order_key ~= '' and order_key)
  end
end

return {
  is_stopping = is_stopping,
  begin = begin,
  is_running = is_running,
  lasts = lasts,
  tasks_and_runs = tasks_and_runs,
  cut_short = cut_short,
  prolong = prolong,
  finish = finish,
  finish_due = finish_due,
}
