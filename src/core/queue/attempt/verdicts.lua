-- The verdicts on an attempt that has not completed: `verdicts[name](settlement, task, changes)`. A lazy module.
--
-- `settlement`: see decode_settlement in settle.lua.
-- `changes`: collects `ready` and `parents`. A verdict may also set `delay_ms` and `is_late`.

-- @include core/queue/graph/finish-task
-- @include core/queue/graph/cancellation/cancel-gate
-- @include start
-- @include end-attempt
-- @lazy core/queue/waits/suspended

local function count_failure(settlement, task)
  local key = KEY.task(settlement.id)
  if settlement.max_attempts then
    task.max_attempts = digits(settlement.max_attempts)
    redis.call('HSET', key, TASK.max_attempts, task.max_attempts)
  end
  redis.call('HINCRBY', key, TASK.failed_attempts, 1)
  add_attempt(settlement.id, task, settlement.error)
end

-- Lets the handler of a task with a single attempt run again, unless an earlier run was interrupted
-- (policies/single-attempt.ts).
local function allow_rerun(settlement)
  local effects = KEY.once(settlement.id)
  if redis.call('HGET', effects, '#begun') == settlement.token then redis.call('HDEL', effects, '#begun') end
end

local verdicts = {}

function verdicts.die(settlement, task, changes)
  if settlement.is_unstarted then end_attempt(settlement, task, false) end
  allow_rerun(settlement)
  -- An earlier run was interrupted, so this attempt has not started the handler, and only reports that.
  if redis.call('HEXISTS', KEY.once(settlement.id), '#begun') == 1 then
    task.interruptions = redis.call('HINCRBY', KEY.task(settlement.id), TASK.interruptions, 1)
  end
  count_failure(settlement, task)
  if settlement.reason == 'deadline' then cancel_descendants(settlement.id, task, BY_DEADLINE) end
  end_task(settlement.id, 'dead', settlement.reason, nil, settlement.error, changes.parents, task)
end

-- The handler has returned its result after the deadline, before any manager has ended the task.
function verdicts.overdue(settlement, task, changes)
  settlement.reason, changes.is_late = 'deadline', true
  settlement.error = '{"code":"DEADLINE","message":"Task ' .. settlement.id .. ' was not done by its deadline."}'
  verdicts.die(settlement, task, changes)
end

-- The handler has returned, and has ended its branch.
function verdicts.skip(settlement, task, changes)
  changes.is_announced = end_task(settlement.id, 'cancelled', 'skipped', nil, settlement.error, changes.parents, task)
end

-- Defers the task without counting a failure, unless its next attempt would miss its deadline.
function verdicts.put_off(settlement, task, changes)
  local id, delay_ms = settlement.id, settlement.delay_ms
  if task.deadline_at and now + delay_ms >= tonumber(task.deadline_at) then
    settlement.reason, changes.is_late = 'deadline', true
    return verdicts.die(settlement, task, changes)
  end
  end_attempt(settlement, task, not settlement.is_unstarted)
  if settlement.is_rate_limited or settlement.is_held then allow_rerun(settlement) end
  if settlement.is_rate_limited then redis.call('HINCRBY', KEY.task(id), TASK.rate_limited, 1) end
  if settlement.outage then
    add_attempt(id, task, settlement.error)
    lazy.agents.record_failure(id, task)
  end
  redis.call('ZADD', KEY.timers, digits(now + delay_ms), id)
  store_waiting(id, 'retrying', TASK.error, settlement.error, TASK.due_at, digits(now + delay_ms))
  changes.delay_ms = delay_ms
end

function verdicts.retry(settlement, task, changes)
  verdicts.put_off(settlement, task, changes)
  if changes.is_late then return end
  count_failure(settlement, task)
  lazy.agents.record_failure(settlement.id, task)
end

function verdicts.suspend(settlement, task, changes)
  local id, key = settlement.id, KEY.task(settlement.id)
  end_attempt(settlement, task, true)
  if not settlement.resident then allow_rerun(settlement) end
  redis.call('HINCRBY', key, TASK.suspensions, 1)
  redis.call('HSET', key, TASK.suspended_at, NOW)
  -- Its next attempt is no retry.
  if task.failed_on then redis.call('HDEL', key, TASK.failed_on) end
  if lazy.suspended.suspend(id, task, settlement, settlement.delay_ms and digits(settlement.delay_ms) or '') then
    lazy.suspended.keep_results(id, settlement.reads)
  else
    make_ready(id, changes.ready)
  end
end

function verdicts.hand_back(settlement, task, changes)
  end_attempt(settlement, task, not settlement.is_unstarted)
  make_ready(settlement.id, changes.ready)
end

-- The agent did not start the task, so no attempt is counted.
function verdicts.decline(settlement, task, changes)
  local id = settlement.id
  end_attempt(settlement, task, false)
  allow_rerun(settlement)
  redis.call('HINCRBY', KEY.task(id), TASK.attempt, -1)
  lazy.free_agents.use_queues(task.capability)
  make_ready(id, changes.ready)
end

return verdicts
