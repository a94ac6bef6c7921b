#!lua flags=allow-oom
-- Settles a batch of attempts, ending or requeuing their tasks. The token ensures that each attempt is settled once.
--
-- ARGV[4]: 1 if newly ready tasks may be assigned to agents with free slots | 0
-- ARGV[5..], per settlement; '' where unset:
--   id
--   token
--   verdict: "complete" | "retry": the attempt failed | "put_off": deferred, not failed | "die"
--     | "hand_back": ready again immediately | "suspend": waiting, not failed
--     | "decline": the agent did not start, so no attempt is counted
--   output: JSON; for "suspend": {"for": [targets], "any": whether one of them is enough,
--     "reads": [tasks whose results its handler reads], "keeps_locks": whether it keeps its locks until it ends,
--     "cached", "changes", "attempt": see the verdict in store-types.ts};
--     for "retry" and "die": the attempt limit, if it differs from the stored one;
--     for "put_off": "rate_limited" if a provider's rate limit is the cause
--   after: ms until the next attempt; or, if the task dies, the reason;
--     for "complete": "output_blob" if `output` is a reference to the result
--   err: JSON
--   capabilities for which the agent can start another task now: ',review,deploy,'
--   waiting: '+2review,deploy': the agent can take a task of these capabilities, class 2 or more urgent, that is
--     waiting because all agents were full | '-2review,deploy': only if no other task of that class is ready
--   unstarted: 1 if the attempt ended before its handler. Unless it is suspended, its limits get their tokens back
--   level: the index of the agent's level of defaults
-- Reply, per settlement: "settled" if all other values are empty, or a list of
--   "settled" | "stale": the token is not the latest | "unknown": there is no such task
--   {tasks that are now ready}
--   {dependents that ended}
--   1 if more dependents must be released | 0
--   {ready task, grant}: granted directly to this agent | 0
--   {ready task, ms}: its message must be delayed in the broker for this long | 0
--   1 if the task is dead because its next attempt would miss its deadline | 0

-- @include prelude
-- @lazy suspended
-- @lazy wait-cycles
-- @include finish-task
-- @include cancel-gate
-- @include core/queue/admission/start
-- @lazy free-agents
-- @include assign-ready

-- If the broker has not returned a retry this long after it was due, a manager makes the task ready.
local BACKSTOP_MS = 2000
-- The longest delay that the broker supports (base/bus/delay-ladder.ts).
local LADDER_TOP_MS = 26214300
-- How long the order of classes is remembered between two turns.
local CLASS_ORDER_MS = 3600000

-- Schedules a task's next attempt. Its message waits in the broker and returns automatically. The task waits only in
-- `timers` if the delay is too long for the broker, or if its agent, limit or locks must be checked when it is due.
-- Likewise after a bus-only agent, which would take a returning message even behind a closed gate.
-- -> its description, if its message must be delayed in the broker | nil
local function delay(id, ms)
  local key = key_of('task', id)
  local due_at = now + ms
  redis.call('HSET', key, TASK.state, 'retrying')
  local task = read_task(id)
  if
    ms > LADDER_TOP_MS
    or task.least_connections
    or task.limit
    or task.locks
    or is_bus_only(task.holder)
    or route_for(id, task)
  then
    redis.call('HDEL', key, TASK.due_at)
    redis.call('ZADD', PREFIX .. ':timers', due_at, id)
    return nil
  end
  redis.call('HSET', key, TASK.due_at, due_at)
  redis.call('ZADD', PREFIX .. ':timers', due_at + BACKSTOP_MS, id)
  enlist(id, task, due_at, true)
  return describe(id, task)
end

local function is_any_ready_before(class)
  local keys = {}
  for more_urgent = 0, class - 1 do
    keys[#keys + 1] = ready_key(digits(more_urgent))
  end
  return #keys > 0 and redis.call('EXISTS', unpack(keys)) > 0
end

-- Grants one released task directly to the settling agent, bypassing the broker, unless a more urgent task is ready.
-- Removes the task from `ready`. -> {ready task, grant} | 0
local function take_next(ready, capabilities, holder, level)
  for n, described in ipairs(ready) do
    local id, capability, class, _, _, _, _, _, assigned_to, least_connections = unpack(described)
    local is_free = assigned_to == '' and least_connections == ''
    if is_free and string.find(capabilities, ',' .. capability .. ',', 1, true) then
      local grant = not is_any_ready_before(class) and try_start(id, described.record, holder, level)
      return grant and { table.remove(ready, n), grant } or 0
    end
  end
  return 0
end

-- The longest waiting least-connections task of these capabilities in this class.
-- -> id, its wait queue, its capability, the total number waiting | nil
local function first_waiting(names, class)
  local id, line, capability, oldest
  local count = 0
  for _, name in ipairs(names) do
    local key = PREFIX .. ':unplaced:p' .. class .. ':' .. name
    local first, since = unpack(redis.call('ZRANGE', key, 0, 0, 'WITHSCORES'))
    if first then
      count = count + redis.call('ZCARD', key)
      if not id or tonumber(since) < oldest then
        id, line, capability, oldest = first, key, name, tonumber(since)
      end
    end
  end
  return id, line, capability, count
end

-- The class whose turn it is among all ready tasks, and the most urgent one. Each call counts as a turn.
local function take_class_turn(capabilities)
  local key, waits, urgent = PREFIX .. ':unplaced:order:' .. capabilities, {}, nil
  for class = 3, 0, -1 do
    if redis.call('EXISTS', ready_key(class)) == 1 then
      waits[class], urgent = true, class
    end
  end
  local stored = redis.call('GET', key)
  local class, class_order = limits().next_class(stored, waits)
  if class_order then
    redis.call('SET', key, class_order, 'PX', CLASS_ORDER_MS)
  elseif stored then
    redis.call('DEL', key)
  end
  return class, urgent
end

-- While all agents are full, the agent that is about to free a slot is the least loaded. It gets the longest
-- waiting least-connections task of the class whose turn it is, or else of the most urgent one.
-- `capabilities`: 'review,deploy'. `least`: the least urgent class to accept. `yields`: take no task while others of
-- the same class are ready. -> {ready task, grant} | 0
local function take_waiting(capabilities, least, yields, holder, level)
  local names, lines = {}, {}
  for name in string.gmatch(capabilities, '[^,]+') do
    names[#names + 1] = name
    for class = 0, least do
      lines[#lines + 1] = PREFIX .. ':unplaced:p' .. class .. ':' .. name
    end
  end
  -- Redis users created by an earlier version have no access to these keys.
  local exist = redis.pcall('EXISTS', unpack(lines))
  if type(exist) ~= 'number' or exist == 0 then return 0 end
  local agent = redis.call('HGET', PREFIX .. ':owners', holder)
  if
    not agent
    or redis.call('HGET', PREFIX .. ':health', agent) == 'unhealthy'
    or redis.call('SISMEMBER', PREFIX .. ':draining', agent) == 1
  then
    return 0
  end
  for _, class in ipairs({ take_class_turn(capabilities) }) do
    local id, line, capability, count = first_waiting(names, class)
    while id and class <= least do
      if yields and redis.call('ZCARD', ready_key(class)) > count then return 0 end
      redis.call('ZREM', line, id)
      local task = read_task(id)
      -- While waiting, the task may have moved to another capability or agent.
      local is_same = task.state == 'ready' and task.capability == capability and not task.assigned_to
      local grant = is_same and not task.reserved_agent and try_start(id, task, holder, level)
      if grant then return { describe(id, task), grant } end
      id, line, capability, count = first_waiting(names, class)
    end
  end
  return 0
end

collected_ends = { held = {}, retention = {} }
local answers, declined = {}, {}
local budget = BUDGET
-- Handles the settlement that starts at ARGV[i].
local function settle(i)
  local id, token, verdict, output, after, err, capabilities, waiting, unstarted, level = unpack(ARGV, i, i + 9)
  local key = key_of('task', id)
  local task = read_task(id)
  local waits_for = verdict == 'suspend' and cjson.decode(output)
  -- A cached task resumes under the same token.
  local is_earlier = waits_for and waits_for.attempt and waits_for.attempt ~= tonumber(task.attempt)
  if not task.state then
    answers[#answers + 1] = { 'unknown', {}, {}, 0, 0, 0, 0 }
  elseif task.state ~= 'running' or task.token ~= token or is_earlier then
    answers[#answers + 1] = { 'stale', {}, {}, 0, 0, 0, 0 }
  else
    local ready, ended, parents, more, taken, delayed = {}, {}, {}, 0, 0, 0
    local waits = verdict == 'retry' or verdict == 'put_off'
    local late = waits and task.deadline_at and now + tonumber(after) >= tonumber(task.deadline_at)
    if (verdict == 'retry' or verdict == 'die') and output ~= '' then
      task.max_attempts = output
      redis.call('HSET', key, TASK.max_attempts, output)
    end
    if task.seat and verdict ~= 'decline' then gates().check_now(SUSPECTS) end
    if unstarted ~= '' and task.start_by then redis.call('HINCRBY', key, TASK.unstarted, 1) end
    local is_refused = unstarted ~= '' and verdict ~= 'suspend'
    if is_refused and task.limit then limits().give_back(id, task) end
    if verdict == 'complete' then
      end_task(id, 'completed', nil, output, nil, parents, task, after ~= '' and after)
    elseif verdict == 'die' or late then
      redis.call('HINCRBY', key, TASK.failed_attempts, 1)
      add_to_history(id, task.attempt, task.holder, task.started_at, err)
      end_task(id, 'dead', late and 'deadline' or after, nil, err, parents, task)
    else
      redis.call('SREM', PREFIX .. ':held:' .. task.holder, id)
      drop_timeout(id, task.timeout, task.deadline_at)
      if verdict ~= 'decline' and not is_refused then
        if not task.version then pins().keep_version(id, task) end
        if verdict == 'suspend' and has_releases() then pins().to_holder(id) end
      end
      if task.locks or task.owns_tickets then
        task_locks().end_attempt(id, task, waits_for and waits_for.keeps_locks, waits_for and waits_for.cached)
      end
      if waits then
        if verdict == 'retry' then
          redis.call('HINCRBY', key, TASK.failed_attempts, 1)
          add_to_history(id, task.attempt, task.holder, task.started_at, err)
        elseif output == 'rate_limited' then
          redis.call('HINCRBY', key, TASK.rate_limited, 1)
        end
        redis.call('HSET', key, TASK.error, err)
        if task.limit then limits().free_slots(id, task.limit) end
        local ms = tonumber(after)
        local described = delay(id, ms)
        if described then delayed = { described, ms } end
      elseif verdict == 'suspend' then
        redis.call('HINCRBY', key, TASK.suspensions, 1)
        redis.call('HSET', key, TASK.suspended_at, NOW)
        if not suspended().suspend(id, task, waits_for, after) then
          if task.limit then redis.call('HSET', key, TASK.resumes, 1) end
          make_ready(id, ready)
        else
          suspended().keep_results(id, waits_for.reads or {})
          if task.limit then limits().free_slots(id, task.limit) end
        end
      else
        if verdict == 'decline' then
          declined[id] = true
          if task.limit then limits().give_back(id, task) end
          free_agents().use_queues(task.capability)
          redis.call('HINCRBY', key, TASK.attempt, -1)
        end
        if not (verdict == 'decline' and task.lost_alone and suspects().put_back(id, task)) then
          make_ready(id, ready)
        end
      end
    end
    if #parents > 0 then
      more, budget = release_dependents(parents, budget, ready, ended)
    end
    -- After each settlement, so that its agent can take the admitted task without a message.
    budget = admit_freed(budget, ready)
    resume_waiters(ready)
    if #ready > 0 and capabilities ~= '' then taken = take_next(ready, capabilities, task.holder, level) end
    if taken == 0 and waiting ~= '' then
      local sign, least, names = string.match(waiting, '^(.)(%d)(.+)$')
      taken = take_waiting(names, tonumber(least), sign == '-', task.holder, level)
    end
    local is_all = #ready == 0 and #ended == 0 and more == 0 and taken == 0 and delayed == 0 and not late
    answers[#answers + 1] = is_all and 'settled' or { 'settled', ready, ended, more, taken, delayed, late and 1 or 0 }
  end
end
write_after(function()
  for i = 5, #ARGV, 10 do
    settle(i)
  end
end, function()
  write_collected_ends()
  flush_notices()
end)
-- Assign last, after every settlement has freed its slot.
if ARGV[4] == '1' then
  for _, answer in ipairs(answers) do
    if answer ~= 'settled' then
      for _, described in ipairs(answer[2]) do
        if not declined[described[1]] then assign_task(described) end
      end
    end
  end
end
admit_later()
return answers
