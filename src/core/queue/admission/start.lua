-- The only way into the state `running` (docs/internals/adr/0009).
--
-- `task`: the result of read_task for a ready task. A task that is being submitted has the same fields, but no state.

-- @include core/queue/tasks/redis/lua/common
-- @include core/queue/tasks/redis/lua/cancel-gate

-- By record: the tasks that are claimed with their message.
local is_delivered = {}
-- By record: the cached workflows that continue under their token (resume-cached.lua).
local keeps_token = {}

-- What keeps a task from starting now.
-- -> 'ended': a manager ends it soon | 'outdated': see declared.lua | 'gate' | 'limit' | 'locks'
--   | 'refused', and the reason from agents.lua | nil
local function obstacle_of(id, task, instance)
  if is_late(task.deadline_at) or task.state and is_stopped(id, task) then return 'ended' end
  if is_late(task.start_by) and lazy.can_expire(task) then return 'ended' end
  if has_outdated_limits(task) then return 'outdated' end
  if task.withheld_by or has_gates() and lazy.gates.blocking_start(id, task) then return 'gate' end
  local via = is_delivered[task] and 'message' or 'request'
  local refusal = instance and lazy.agents.refusal(instance, id, task, via)
  if refusal then return 'refused', refusal end
  if task.lost_alone and instance and not lazy.suspects.may_start(id, task, instance) then return 'gate' end
  if task.limit and not lazy.limits.has_room(id, task) then return 'limit' end
  if task.locks and not lazy.task_locks.has_all(id, task.locks) then return 'locks' end
end

-- -> '<attempt> <token> <failed attempts> <max attempts> <ms spent ready> <deadline | 0>', then ' 1' if it has chunks,
--   then '@' and its TASK.defaults if it has that, then ';' and its limits if its capability declares some, then its
--   mark if it is untrusted.
-- Parsed by `grant` in replies.ts. A string costs Redis and its client less than a list.
local function begin_attempt(id, task, holder, unsaved)
  local key = KEY.task(id)
  -- Time-based, so that tokens increase even if Redis lost its last second of writes.
  local token = keeps_token[task] and tonumber(task.token) or math.max((tonumber(task.token) or 0) + 1, now_us)
  if task.locks then token = lazy.task_locks.hold(id, task.locks, holder, token, keeps_token[task]) end
  if task.cached and not keeps_token[task] then lazy.forget_targets(id, task) end
  local attempt = digits(next_attempt(task))
  task.token, task.ready_at = digits(token), task.ready_at or NOW
  -- See tasks/rules/level.ts.
  if attempt == '1' and not task.defaults then
    task.defaults, unsaved = '1', { TASK.defaults, '1', unpack(unsaved or {}) }
  end
  if has_releases() then unsaved = { TASK.ran_on, lazy.pins.started(id, task, holder), unpack(unsaved or {}) } end
  if (task.counted_in or is_loaded('backlog')) and lazy.backlog.started(id, task) then
    unsaved = { TASK.counted_in, '', unpack(unsaved or {}) }
  end
  redis.call(
    'HSET',
    key,
    TASK.state,
    'running',
    TASK.attempt,
    attempt,
    TASK.token,
    task.token,
    TASK.holder,
    holder,
    TASK.started_at,
    NOW,
    TASK.ready_at,
    task.ready_at,
    unpack(unsaved or {})
  )
  if task.listed_in then lazy.unlist(id, task) end
  if task.reserved_agent then lazy.release_reservation(id, task) end
  if task.unique and lazy.releases_key_at_start(task) then lazy.release_unique(id, task.unique) end
  if task.timeout then
    local ends = now + tonumber(task.timeout)
    if task.deadline_at and tonumber(task.deadline_at) < ends then ends = tonumber(task.deadline_at) end
    redis.call('ZADD', KEY.deadlines, ends, id)
  end
  return attempt
    .. ' '
    .. task.token
    .. ' '
    .. (task.failed_attempts or '0')
    .. ' '
    .. (task.max_attempts or '1')
    .. ' '
    .. digits(now - tonumber(task.ready_at))
    .. ' '
    .. (task.deadline_at or '0')
    .. (task.emitted and ' 1' or '')
    .. (task.defaults and '@' .. task.defaults or '')
    .. (task.declared and ';' .. task.limit or '')
    .. (task.untrusted or '')
end

-- Starts the next attempt of a task, unless something keeps it from starting. Nothing changes then.
-- `instance`: the agent | nil: one with a free slot.
-- `batch`: if given, index changes may be collected in its tables `held` and `not_ready`, which the caller must write.
-- `unsaved`: for a task that is being submitted, the fields and values that its hash still needs.
-- -> the grant and the agent's instance | nil and the result of obstacle_of, or 'agents' if no agent can take it
local function try_start(id, task, instance, batch, unsaved)
  local obstacle, refusal = obstacle_of(id, task, instance)
  if obstacle then return nil, obstacle, refusal end
  if not instance then
    -- Only a grant from a claim or a settlement tells the agent about declared limits. A suspect has its agent already.
    if task.declared or is_suspect(task) then return nil, 'agents' end
    -- In the buffer of an agent, a task would hold a slot of its limit without running, could be lost a second time, or
    -- could start after its message has expired.
    local may_buffer = not task.limit and not task.lost_attempts and not task.start_by
    instance = lazy.free_agents.assign(id, task, batch and batch.held, may_buffer)
    if not instance then return nil, 'agents' end
  elseif batch then
    collect(batch.held, KEY.held(instance), id)
  else
    -- First, so that nothing has changed if the caller's Redis user may not write this set.
    redis.call('SADD', KEY.held(instance), id)
  end
  if task.state == 'ready' then
    local index = KEY.ready(task.priority)
    if batch then
      collect(batch.not_ready, index, id)
    else
      redis.call('ZREM', index, id)
    end
  end
  if task.limit then lazy.limits.charge(id, task) end
  -- Also without limits, since a move or a changed declaration may have removed those that refused it.
  if task.refusals then redis.call('HDEL', KEY.task(id), TASK.refusals) end
  if task.withheld_by then lazy.gates.forget(id, task) end
  if has_gates() then lazy.gates.started(id, task) end
  if is_suspect(task) then lazy.suspects.started(id, task, instance) end
  return begin_attempt(id, task, instance, unsaved), instance
end

-- Removes the obstacle that try_start has found, or makes the task wait at it. -> as for start_or_wait
local function meet_obstacle(id, task, holder, ready, obstacle, refusal)
  local grant
  if obstacle == 'outdated' then
    if task.limit then lazy.limits.give_back(id, task) end
    lazy.limits.apply_declared(id, task)
    grant, obstacle, refusal = try_start(id, task, holder)
  end
  if grant or obstacle == 'ended' then return grant end
  if obstacle == 'gate' then
    return lazy.gates.withhold(id, task, lazy.gates.blocking_start(id, task) or task.withheld_by or SUSPECTS)
  end
  if obstacle == 'refused' then
    release_reservation(id, task)
    -- A retry that avoids this agent goes to the inbox of a free one. After any other refusal, the task takes its usual
    -- queue or route, and may reach this agent again.
    local is_diverted = refusal == 'failed'
    place_ready(id, task, ready, is_diverted)
    return nil, obstacle
  end
  if
    obstacle == 'locks' and lazy.task_locks.take_or_wait(id, task) or task.limit and lazy.limits.step_back(id, task)
  then
    grant = try_start(id, task, holder)
    return grant
  end
  if task.withheld_by then lazy.gates.forget(id, task) end
  task.state = 'limited'
  store_waiting(id, 'limited')
  redis.call('ZREM', KEY.ready(task.priority), id)
  release_reservation(id, task)
end

-- Starts a ready task for an agent, or makes it wait for what it lacks. A task that this agent may not take is added to
-- `ready`. -> the grant | nil and the obstacle
local function start_or_wait(id, task, holder, ready, batch)
  local grant, obstacle, refusal = try_start(id, task, holder, batch)
  if grant then return grant end
  return lazy.meet_obstacle(id, task, holder, ready, obstacle, refusal)
end
