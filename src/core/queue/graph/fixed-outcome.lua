-- A task that will not run, because it is skipped or an operator has supplied its result. A lazy module.
--
-- Its dependents rely on it to follow its own dependencies. So while it has unfinished ones, its outcome is only stored,
-- and '#outcome' among its open waits keeps it from starting. If one of them fails, the task fails with it as usual.
--
-- `outcome`: { state, reason, error: JSON | nil, output: JSON | nil, is_blob }

-- @include finish-task

local OUTCOME = '#outcome'

-- Ends the task now, and appends it to `parents` and `ended` as release_dependents does. `is_stopping`: see end_task.
local function apply(id, outcome, parents, ended, is_stopping)
  local task, field = read_task(id), outcome.is_blob and 'output_blob'
  local is_announced =
    end_task(id, outcome.state, outcome.reason, outcome.output, outcome.error, parents, task, field, is_stopping)
  ended[#ended + 1] = { id, task.capability, outcome.state, outcome.reason, is_announced }
end

-- The task is blocked, or has failed with a dependency. From now on, only its dependencies concern it.
local function store(id, task, outcome)
  local open = KEY.open(id)
  redis.call('HSET', KEY.once(id), OUTCOME, cjson.encode(outcome))
  redis.call('SADD', open, OUTCOME)
  redis.call('SREM', open, '#approval', '#order', '#replaced')
  stop_asking(id, task.approval)
  if task.order_key then lazy.order.leave(id, task.order_key) end
  redis.call('ZREM', KEY.deadlines, id)
  redis.call('ZREM', KEY.expiring, id)
  redis.call('HDEL', KEY.task(id), TASK.approval, TASK.order_key, TASK.order_position, TASK.deadline_at, TASK.start_by)
  policies.changed(id)
end

-- -> the stored outcome | false
local function read(id)
  local json = redis.call('HGET', KEY.once(id), OUTCOME)
  return json and cjson.decode(json)
end

-- The last dependency of the blocked task has let it pass.
local function apply_stored(id, task, parents, ended)
  if task.continues and lazy.upstream(id, task) then return end
  apply(id, read(id), parents, ended)
  redis.call('HDEL', KEY.once(id), OUTCOME)
end

return { apply = apply, store = store, read = read, apply_stored = apply_stored }
