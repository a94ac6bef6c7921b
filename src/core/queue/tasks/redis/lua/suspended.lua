-- Suspended tasks, whose attempt ended because the handler started a long wait. A lazy module (see common.lua) for
-- scripts that suspend tasks or finish their targets, used as suspended().wake(...).
--
-- A target is what a task waits for: a task id, '#run:<id>', '#vote:<id>', '#budget:<root>:<round>',
-- '#approval:<key>', '#handoff:<number>', '#event:<name>', '#inbox:<name>' or '#lock:<ticket>'. The last five are
-- answered directly to the task.
local SUSPENDED = PREFIX .. ':suspended'
-- The interval at which a manager checks each suspended task, in case a target finished without a notice, as it does
-- under an earlier version.
local CHECK_MS = 60000
-- The maximum number of tasks resumed per call. A manager resumes the rest immediately.
local RESUME_BATCH_SIZE = 250
-- Longer than the interval at which the task that asks for a larger budget suspends again.
local BUDGET_WAITERS_MS = 2 * 24 * 3600 * 1000

local function waiters_key(target) return PREFIX .. ':waiters:' .. target end
local function run_of_target(target) return string.match(target, '^#run:(.+)$') end

local function is_answered_to_task(target)
  local kind = string.match(target, '^#(%a+):')
  return kind == 'approval' or kind == 'handoff' or kind == 'event' or kind == 'inbox' or kind == 'lock'
end

local function is_final(state) return not state or state == 'completed' or state == 'dead' or state == 'cancelled' end

-- -> whether the target has finished or expired, and whether it is itself waiting for tasks
local function is_satisfied(id, target)
  local run = run_of_target(target)
  if run then
    local state = redis.call('HGET', key_of('run', run), RUN.state)
    return not state or state == 'completed' or state == 'failed'
  end
  local ticket = string.match(target, '^#lock:(.+)$')
  if ticket then return not task_locks().is_waiting(ticket) end
  if is_answered_to_task(target) then return redis.call('HEXISTS', key_of('once', id), target) == 1 end
  local vote = string.match(target, '^#vote:(.+)$')
  if vote then
    local key = PREFIX .. ':vote:' .. vote
    return redis.call('EXISTS', key) == 0 or redis.call('HEXISTS', key, VOTE.decision) == 1
  end
  local root, round = string.match(target, '^#budget:(.+):(%d+)$')
  if root then return (tonumber(redis.call('HGET', PREFIX .. ':budget:{' .. root .. '}', 'round')) or 0) > tonumber(round) end
  local state = redis.call('HGET', key_of('task', target), TASK.state)
  return is_final(state), state == 'suspended' or state == 'blocked' or target == id
end

-- -> nil: the task can resume | its pending targets, and whether any of them is itself waiting for tasks
local function missing(id, targets, any)
  local found, one_waits = {}, false
  for _, target in ipairs(targets) do
    local is_over, waits = is_satisfied(id, target)
    if not is_over then
      found[#found + 1] = target
      one_waits = one_waits or waits
    elseif any then
      return nil
    end
  end
  return #found > 0 and found or nil, one_waits
end

-- Clears a task's suspension state.
local function forget_waiting(id)
  redis.call('UNLINK', key_of('open', id))
  redis.call('ZREM', SUSPENDED, id)
  redis.call('HDEL', key_of('task', id), TASK.resumes_at, TASK.resumes_on, TASK.awaits_budget)
end

-- Records the tasks whose results a handler reads on every attempt, so that expire.lua retains them.
local function keep_results(id, read)
  for _, other in ipairs(read) do
    local task = HMGET(key_of('task', other), TASK.state, TASK.digest)
    if task.state then
      local run = is_alone(other, task.digest) and other or split(other)
      redis.call('ZADD', PREFIX .. ':kept:' .. run, 'NX', now, id)
    end
  end
end

-- Suspends a running task whose attempt the caller has ended. `any`: one target is enough. `after`: the timeout of the
-- wait in ms | '' none.
-- -> false: the task need not wait, or would deadlock
local function suspend(id, targets, any, after)
  -- The task was woken after it last read its history.
  if redis.call('HGET', key_of('task', id), TASK.wake) == 'due' then
    redis.call('HDEL', key_of('task', id), TASK.wake)
    return false
  end
  for i, target in ipairs(targets) do
    -- A standalone task is also a run.
    local run = run_of_target(target)
    if run and redis.call('EXISTS', key_of('run', run)) == 0 then targets[i] = run end
  end
  local resumes_at = after ~= '' and now + tonumber(after)
  local awaited, one_waits = missing(id, targets, any)
  if (#targets > 0 or not resumes_at) and not awaited then return false end
  if resumes_at and resumes_at <= now then return false end
  if one_waits and not resumes_at and load_wait_cycles()(id, awaited, any) then return false end
  for _, target in ipairs(awaited or {}) do
    redis.call('SADD', key_of('open', id), target)
    local run = run_of_target(target)
    if run then
      redis.call('HSET', key_of('run', run), RUN.awaited, 1)
    elseif string.sub(target, 1, 1) ~= '#' then
      redis.call('HSET', key_of('task', target), TASK.awaited, 1)
    end
    if not is_answered_to_task(target) then redis.call('ZADD', waiters_key(target), 'NX', now, id) end
    if string.sub(target, 1, 8) == '#budget:' then
      redis.call('HSET', key_of('task', id), TASK.awaits_budget, 1)
      -- The round of a budget never ends if its tree is cancelled.
      redis.call('PEXPIRE', waiters_key(target), BUDGET_WAITERS_MS)
    end
  end
  for _, target in ipairs(awaited or {}) do
    if string.sub(target, 1, 10) == '#approval:' then
      -- A reader of the index would miss a task whose entry moves.
      if (tonumber(redis.call('HGET', key_of('task', id), TASK.approval)) or 0) == 0 then ask_for_approval(id, now) end
      -- The task that asks for a larger budget resumes to update its question, which no rate may delay.
      redis.call('HDEL', key_of('task', id), TASK.awaits_budget)
      break
    end
  end
  local key = key_of('task', id)
  redis.call('HSET', key, TASK.state, 'suspended', TASK.resumes_on, any and 'any' or 'all')
  if resumes_at then redis.call('HSET', key, TASK.resumes_at, resumes_at) end
  redis.call('ZADD', SUSPENDED, resumes_at and math.min(resumes_at, now + CHECK_MS) or now + CHECK_MS, id)
  return true
end

local function resume(id, ready)
  local task = read_task(id)
  forget_waiting(id)
  make_ready(id, ready, task)
end

-- Called when a target of a suspended task has finished.
local function target_ended(id, target, ready)
  local task = HMGET(key_of('task', id), TASK.state, TASK.resumes_on)
  if task.state ~= 'suspended' or redis.call('SREM', key_of('open', id), target) == 0 then return end
  if task.resumes_on == 'any' or redis.call('EXISTS', key_of('open', id)) == 0 then resume(id, ready) end
end

-- Resumes a task suspended on `target` ('': any target), or notifies its running attempt. The caller must flush the
-- notices.
local function wake(id, target, ready)
  local task = HMGET(key_of('task', id), TASK.state, TASK.token, TASK.holder, TASK.wake)
  if task.state == 'running' then
    redis.call('HSET', key_of('task', id), TASK.wake, 'due')
    if task.wake == task.token then notify(task.holder, '{"kind":"wake","id":"' .. id .. '"}') end
  elseif target ~= '' then
    target_ended(id, target, ready)
  elseif task.state == 'suspended' then
    resume(id, ready)
  end
end

-- Resumes the tasks that were waiting for targets finished by this call.
local function resume_waiters(ready)
  local budget = RESUME_BATCH_SIZE
  for _, target in ipairs(awaited_ends) do
    local waiters = waiters_key(target)
    local some = redis.call('ZPOPMIN', waiters, 200)
    while #some > 0 do
      for i = 1, #some, 2 do
        if budget > 0 then
          budget = budget - 1
          target_ended(some[i], target, ready)
        else
          redis.call('ZADD', SUSPENDED, 'XX', now, some[i])
        end
      end
      some = redis.call('ZPOPMIN', waiters, 200)
    end
  end
  awaited_ends = {}
end

-- A manager's periodic check: resumes a task if its timer has expired or its targets finished without a notice.
-- -> the number of targets checked
local function check_suspended(id, ready)
  local task = HMGET(key_of('task', id), TASK.state, TASK.resumes_on, TASK.resumes_at)
  if task.state ~= 'suspended' then
    redis.call('ZREM', SUSPENDED, id)
    return 0
  end
  local resumes_at = tonumber(task.resumes_at or '')
  if resumes_at and resumes_at <= now then
    resume(id, ready)
    return 0
  end
  local targets = redis.call('SMEMBERS', key_of('open', id))
  if (#targets > 0 or not resumes_at) and not missing(id, targets, task.resumes_on == 'any') then
    resume(id, ready)
  else
    redis.call('ZADD', SUSPENDED, resumes_at and math.min(resumes_at, now + CHECK_MS) or now + CHECK_MS, id)
  end
  return #targets
end

return {
  waiters_key = waiters_key,
  is_final = is_final,
  forget_waiting = forget_waiting,
  keep_results = keep_results,
  suspend = suspend,
  wake = wake,
  target_ended = target_ended,
  resume_waiters = resume_waiters,
  check_suspended = check_suspended,
}
