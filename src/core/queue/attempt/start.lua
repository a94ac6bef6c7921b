-- The only way into the state `running` (docs/internals/adr/0009).
--
-- `task`: the result of read_task for a ready task. A task that is being submitted has the same fields, but no state.

-- @include core/queue/task/common
-- @include core/queue/graph/cancellation/cancel-gate

-- By record: the cached workflows that continue under their token (resume-cached.lua).
local keeps_token = {}
-- By record: the tasks that are claimed with their message.
local is_delivered = {}
-- By record: the tasks that a policy keeps out of the buffer of a full agent.
local needs_slot = {}

-- An instance that claims a task needs a lease, because managers reclaim tasks when a lease expires. An instance without
-- one was declared lost while paused, or is dead and its claim arrived late. It gets the already expired lease 1, so
-- managers reclaim its tasks immediately.
local leased = {}
local function require_lease(holder)
  leased[holder] = leased[holder] or redis.call('ZADD', KEY.instances, 'NX', '1', holder)
end

-- What keeps a task from starting now. The hook must store nothing. `instance`: nil for an assignment, which has no
-- agent yet. -> a name of the policy's own | nil
-- @hook obstacle(id, task, instance)

-- -> as the hook | 'ended': a manager ends it soon | 'refused': another agent must take it
local function obstacle_of(id, task, instance)
  if is_late(task.deadline_at) or task.state and is_stopped(id, task) then return 'ended' end
  -- The task may be older than the default of its capability.
  begin_expiration(id, task, task.in_run and task.ready_at or task.submitted_at or now)
  if is_late(task.start_by) and lazy.can_expire(task) then
    -- A manager drops the entry of a task whose run is still being submitted.
    redis.call('ZADD', KEY.expiring, task.start_by, id)
    return 'ended'
  end
  if instance and lazy.agents.refusal(instance, id, task, is_delivered[task] and 'message' or 'request') then
    return 'refused'
  end
  return policies.obstacle(id, task, instance)
end

-- A task starts. A policy may raise `token`, set `unsaved` to more fields and values of the record, and append to `note`,
-- which the agent gets with the grant.
-- @hook started(id, task, holder, token, unsaved, note) return token, unsaved, note

-- -> '<attempt> <token> <failed attempts> <max attempts> <ms spent ready> <deadline | 0>', then ' 1' if it has chunks,
--   then ' o' if it has failed in an outage, then ' s' and the ms since its submission if it has been suspended, then
--   '@' and its TASK.defaults if it has that, then the note of the policies, which starts with ';', then its mark if it
--   is untrusted.
-- Parsed by `grant` in task/answers.ts. A string costs Redis and its client less than a list.
local function begin_attempt(id, task, holder, unsaved)
  local key = KEY.task(id)
  -- Time-based, so that tokens increase even if Redis lost its last second of writes.
  local token = keeps_token[task] and tonumber(task.token) or math.max((tonumber(task.token) or 0) + 1, now_us)
  local note
  token, unsaved, note = policies.started(id, task, holder, token, unsaved, '')
  if task.cached and not keeps_token[task] then lazy.forget_targets(id, task) end
  local attempt = digits(next_attempt(task))
  task.token, task.ready_at = digits(token), task.ready_at or NOW
  -- See rules/level.ts.
  if attempt == '1' and not task.defaults then
    task.defaults, unsaved = '1', { TASK.defaults, '1', unpack(unsaved or {}) }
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
    .. (task.outage and ' o' or '')
    .. (task.suspensions and ' s' .. digits(math.max(0, now - (tonumber(task.submitted_at) or 0))) or '')
    .. (task.defaults and '@' .. task.defaults or '')
    .. note
    .. (task.untrusted or '')
end

-- Starts the next attempt of a task, unless something keeps it from starting. Nothing changes then.
-- `instance`: the agent | nil: one with a free slot.
-- `batch`: if given, index changes may be collected in its tables `held` and `not_ready`, which the caller must write.
-- `unsaved`: for a task that is being submitted, the fields and values that its hash still needs.
-- `preferred`: without `instance`, the agent that gets the task if it has a free slot.
-- -> the grant and the agent's instance | nil and the result of obstacle_of, or 'agents' if no agent can take it
local function try_start(id, task, instance, batch, unsaved, preferred)
  local obstacle = obstacle_of(id, task, instance)
  if obstacle then return nil, obstacle end
  if not instance then
    -- In the buffer of an agent, a task could be lost a second time, or could start after it has expired.
    local may_buffer = not (needs_slot[task] or task.lost_attempts or task.start_by)
    instance = lazy.free_agents.assign(id, task, batch and batch.held, may_buffer, preferred)
    if not instance then return nil, 'agents' end
  elseif batch then
    collect(batch.held, KEY.held(instance), id)
  else
    -- First, so that nothing has changed if the caller's Redis user may not write this set.
    redis.call('SADD', KEY.held(instance), id)
  end
  if placed.unindexed[id] then
    placed.unindexed[id] = nil
  elseif task.state == 'ready' then
    local index = KEY.ready(task.priority)
    if batch then
      collect(batch.not_ready, index, id)
    else
      redis.call('ZREM', index, id)
    end
  end
  return begin_attempt(id, task, instance, unsaved), instance
end

-- For the policies: a ready task has lost its message or entry, and waits until a policy makes it ready again.
local function become_limited(id, task)
  task.state = 'limited'
  store_waiting(id, 'limited')
  redis.call('ZREM', KEY.ready(task.priority), id)
  if task.listed_in then unlist(id, task) end
end

-- A task has met an obstacle, and any message is used up. The policy that has named the obstacle makes the task wait, or
-- removes the obstacle and calls try_start. -> the grant | nil
-- @hook obstructed(id, task, holder, obstacle)

-- Starts a ready task for an agent, or makes it wait for what it lacks. A task that this agent may not take is listed,
-- and added to `ready`. -> the grant | nil and the obstacle
local function start_or_wait(id, task, holder, ready, batch)
  local grant, obstacle = try_start(id, task, holder, batch)
  if grant then return grant end
  if obstacle == 'refused' then
    lazy.place_ready(id, task, ready, is_delivered[task] and 'read')
  elseif obstacle ~= 'ended' then
    return (lazy.policies.obstructed(id, task, holder, obstacle))
  end
  return nil, obstacle
end
