-- Suspended tasks, whose attempt ended because the handler started a long wait. A lazy module (see common.lua) for
-- scripts that suspend tasks or finish their targets, used as lazy.suspended.wake(...).
--
-- The holder of a cached task still has its code in memory, and gets the first chance to resume it (resume-cached.lua).
-- A resident task is a plain handler that waits there. It resumes nowhere else while its holder has a lease.
--
-- A target is what a task waits for: a task id, '#run:<id>', '#vote:<id>', '#approval:<key>', '#handoff:<number>',
-- '#event:<name>' or '#inbox:<name>'. The last four are answered directly to the task. Policies add further kinds.

-- @include core/queue/task/common

-- The interval at which a manager checks each suspended task, in case a target finished without a notice.
local CHECK_MS = 60000
-- It grows with the number of targets, so that the cost per second is constant.
local CHECK_MS_PER_TARGET = 600
-- The time that the holder of a cached task has to resume it. After that, any agent may replay it.
local RECALL_MS = 5000
-- Longer than a holder caches a task.
local CACHED_LOG_MS = 25 * 3600 * 1000
-- The maximum number of tasks resumed per call. A manager resumes the rest immediately.
local RESUME_BATCH_SIZE = 250

-- -> whether a target of a policy's own kind has ended | nil: no policy knows the kind; and whether its end is told to
--   the one task that waits for it, so that it needs no list of waiters
-- @hook is_over(kind, name)

-- A task has begun to wait for these targets. `asks`: one of them is an approval.
-- @hook suspended(id, targets, asks)

local function is_answered_to_task(target)
  local kind, name = decode_target(target)
  if kind == 'approval' or kind == 'handoff' or kind == 'event' or kind == 'inbox' then return true end
  local _, is_answered = policies.is_over(kind, name)
  return is_answered
end

-- -> whether the target has finished or expired, and whether it is itself waiting for tasks
local function is_satisfied(id, target)
  local run = target_named('run', target)
  if run then
    local state = redis.call('HGET', KEY.run(run), RUN.state)
    return not state or state == 'completed' or state == 'failed'
  end
  local is_over = policies.is_over(decode_target(target))
  if is_over ~= nil then return is_over end
  if is_answered_to_task(target) then return redis.call('HEXISTS', KEY.once(id), target) == 1 end
  local vote = target_named('vote', target)
  if vote then
    local key = KEY.vote(vote)
    return redis.call('EXISTS', key) == 0 or redis.call('HEXISTS', key, VOTE.decision) == 1
  end
  local state = redis.call('HGET', KEY.task(target), TASK.state)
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

local function notify_holder(id, holder) notify(holder, '{"kind":"recall","id":"' .. id .. '"}') end

-- Clears a task's suspension state, except its targets.
local function stop_waiting(id, task)
  redis.call('ZREM', KEY.suspended, id)
  redis.call('HDEL', KEY.task(id), TASK.resumes_at, TASK.resumes_on, TASK.recalled, TASK.resident)
  policies.leaving(id, task, 'suspended')
end

-- Clears all of it. The holder of a cached task is told, so that it frees the memory.
local function forget_waiting(id, task)
  stop_waiting(id, task)
  if task.cached or task.resident then notify_holder(id, task.holder) end
  forget_targets(id, task)
end

local function schedule_check(id, resumes_at, targets)
  local at = now + math.max(CHECK_MS, targets * CHECK_MS_PER_TARGET)
  redis.call('ZADD', KEY.suspended, digits(math.min(resumes_at or at, at)), id)
end

-- Asks the holder of a cached or resident task to resume it.
local function recall(id, holder)
  redis.call('HSET', KEY.task(id), TASK.recalled, 1, TASK.resumes_at, NOW)
  redis.call('ZADD', KEY.suspended, digits(now + RECALL_MS), id)
  notify_holder(id, holder)
end

-- The handler of a resident task must not continue. Its holder is told, so that it frees the memory.
local function evict(id, holder)
  redis.call('HDEL', KEY.task(id), TASK.resident)
  notify_holder(id, holder)
end

-- Records the tasks whose results a handler reads on every attempt, so that expire.lua retains them.
local function keep_results(id, read)
  for _, other in ipairs(read) do
    local task = HMGET(KEY.task(other), TASK.state, TASK.digest)
    if task.state then
      local run = is_alone(other, task.digest) and other or split(other)
      redis.call('ZADD', KEY.kept(run), 'NX', now, id)
    end
  end
end

-- A standalone task is also a run.
local function resolve_runs(targets)
  for i, target in ipairs(targets) do
    local run = target_named('run', target)
    if run and redis.call('EXISTS', KEY.run(run)) == 0 then targets[i] = run end
  end
end

local function add_targets(id, targets)
  local asks = false
  for _, target in ipairs(targets) do
    redis.call('SADD', KEY.open(id), target)
    local run = target_named('run', target)
    if run then
      redis.call('HSET', KEY.run(run), RUN.awaited, 1)
    elseif string.sub(target, 1, 1) ~= '#' then
      redis.call('HSET', KEY.task(target), TASK.awaited, 1)
    end
    if not is_answered_to_task(target) then redis.call('ZADD', KEY.waiters(target), 'NX', now, id) end
    asks = asks or decode_target(target) == 'approval'
  end
  policies.suspended(id, targets, asks)
  if not asks then return end
  -- A reader of the index would miss a task whose entry moves.
  if (tonumber(redis.call('HGET', KEY.task(id), TASK.approval)) or 0) == 0 then ask_for_approval(id, now) end
end

-- Stores all targets of a task. -> false: the task need not wait, or would deadlock
local function set_targets(id, targets, any, resumes_at)
  resolve_runs(targets)
  local awaited, one_waits = missing(id, targets, any)
  if (#targets > 0 or not resumes_at) and not awaited then return false end
  if resumes_at and resumes_at <= now then return false end
  if one_waits and not resumes_at and lazy.wait_cycles.closes(id, awaited, any) then return false end
  add_targets(id, awaited or {})
  return true
end

-- Applies the changes since the last suspension of a cached task, of whose targets one is enough. A target that has
-- finished meanwhile has left `open`, which then has fewer than `size`. -> false: the holder must look again
local function change_targets(id, added, changes, resumes_at)
  local open = KEY.open(id)
  for _, target in ipairs(changes.removed) do
    redis.call('SREM', open, target)
  end
  if #added > 0 and not missing(id, added, true) then return false end
  add_targets(id, added)
  if redis.call('SCARD', open) ~= changes.size then return false end
  if resumes_at then return resumes_at > now end
  -- One target that can finish rules out a deadlock.
  local target = redis.call('SRANDMEMBER', open)
  return target and not (select(2, is_satisfied(id, target)) and lazy.wait_cycles.find(id, { target }, true))
end

-- -> whether Redis has lost the request of an approval among the targets, which would be offered without its question
local function has_lost_request(id, targets)
  local effects, is_requested = KEY.once(id), {}
  for _, request in ipairs(cjson.decode(redis.call('HGET', effects, '#requested') or '[]')) do
    is_requested[request[1]] = true
  end
  for _, target in ipairs(targets) do
    local key = target_named('approval', target)
    if key and not is_requested[key] and not is_satisfied(id, target) then return true end
  end
  return false
end

-- Suspends a running task whose attempt the caller has ended. `wait`: the output of the verdict (settle.lua). `after`:
-- the timeout of the wait in ms | '' none.
-- -> false: the task need not wait, or would deadlock
local function suspend(id, task, wait, after)
  local key = KEY.task(id)
  local resumes_at = after ~= '' and now + tonumber(after)
  -- The task was woken after it last read its history.
  local is_woken = redis.call('HGET', key, TASK.wake) == 'due'
  if is_woken then redis.call('HDEL', key, TASK.wake) end
  is_woken = is_woken or wait.has_requested and has_lost_request(id, wait['for'])
  local waits
  if wait.changes then
    waits = change_targets(id, wait['for'], wait.changes, resumes_at) and not is_woken
  else
    if task.cached then forget_targets(id, task) end
    waits = not is_woken and set_targets(id, wait['for'], wait.any, resumes_at)
    if not waits and not wait.resident then
      if wait.cached then notify_holder(id, task.holder) end
      return false
    end
  end
  redis.call('HSET', key, TASK.state, 'suspended', TASK.resumes_on, wait.any and 'any' or 'all')
  if wait.resident then redis.call('HSET', key, TASK.resident, 1) end
  if wait.cached then
    redis.call('HSET', key, TASK.cached, 1)
    redis.call('PEXPIRE', KEY.endLog(id), CACHED_LOG_MS)
  end
  if not waits then
    recall(id, task.holder)
    return true
  end
  if resumes_at then redis.call('HSET', key, TASK.resumes_at, resumes_at) end
  schedule_check(id, resumes_at, wait.changes and wait.changes.size or #wait['for'])
  return true
end

-- Any agent may then run the task from its start, unless its handler is still alive.
local function resume(id, ready)
  local task = read_task(id)
  if task.resident and (tonumber(redis.call('ZSCORE', KEY.instances, task.holder)) or 0) > now then
    return recall(id, task.holder)
  end
  forget_waiting(id, task)
  make_ready(id, ready, task)
end

-- Called when a target of a task has finished.
local function target_ended(id, target, ready)
  local task = HMGET(KEY.task(id), TASK.state, TASK.resumes_on, TASK.cached, TASK.recalled, TASK.holder)
  if task.state ~= 'suspended' and not task.cached then return end
  if redis.call('SREM', KEY.open(id), target) == 0 or task.state ~= 'suspended' or task.recalled then return end
  if task.resumes_on ~= 'any' and redis.call('EXISTS', KEY.open(id)) == 1 then return end
  if task.cached then
    recall(id, task.holder)
  else
    resume(id, ready)
  end
end

-- Resumes a task suspended on `target` ('': any target), or notifies its running attempt. The caller must flush the
-- notices.
local function wake(id, target, ready)
  local task = HMGET(KEY.task(id), TASK.state, TASK.token, TASK.holder, TASK.wake)
  if target ~= '' then log_end(id, target) end
  if task.state == 'running' then
    redis.call('HSET', KEY.task(id), TASK.wake, 'due')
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
    local waiters = KEY.waiters(target)
    local some = redis.call('ZPOPMIN', waiters, 200)
    while #some > 0 do
      for i = 1, #some, 2 do
        if budget > 0 then
          budget = budget - 1
          target_ended(some[i], target, ready)
        else
          redis.call('ZADD', KEY.suspended, 'XX', now, some[i])
        end
      end
      some = redis.call('ZPOPMIN', waiters, 200)
    end
  end
  awaited_ends = {}
end

-- A policy that ends a target makes a check due, and the target is then usually the last entry in the log of a task with many targets.
-- -> a list of that target, if it lets the task resume | nil
local function logged_end(id, task)
  local last = task.resumes_on == 'any' and redis.call('LRANGE', KEY.endLog(id), -1, -1)[1]
  local _, target = decode_end(last or '')
  local resumes = target and redis.call('SISMEMBER', KEY.open(id), target) == 1 and is_satisfied(id, target)
  return resumes and { target } or nil
end

-- A manager's periodic check: resumes a task if its timer has expired, if its targets finished without a notice, or if
-- its holder has not answered a recall.
-- -> the number of targets checked
local function check_suspended(id, ready)
  local task =
    HMGET(KEY.task(id), TASK.state, TASK.resumes_on, TASK.resumes_at, TASK.cached, TASK.recalled, TASK.holder)
  if task.state ~= 'suspended' then
    redis.call('ZREM', KEY.suspended, id)
    return 0
  end
  local resumes_at = tonumber(task.resumes_at or '')
  local is_due = resumes_at and resumes_at <= now
  local targets = is_due and {} or logged_end(id, task) or redis.call('SMEMBERS', KEY.open(id))
  if not is_due and (#targets == 0 and resumes_at or missing(id, targets, task.resumes_on == 'any')) then
    schedule_check(id, resumes_at, #targets)
  elseif task.cached and not task.recalled then
    recall(id, task.holder)
  else
    resume(id, ready)
  end
  return #targets
end

return {
  stop_waiting = stop_waiting,
  forget_waiting = forget_waiting,
  evict = evict,
  resume = resume,
  keep_results = keep_results,
  suspend = suspend,
  wake = wake,
  target_ended = target_ended,
  resume_waiters = resume_waiters,
  check_suspended = check_suspended,
}
