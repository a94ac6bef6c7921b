-- Tasks that need several limits, or a limit and locks (docs/internals/adr/0009). Part of the module lazy.limits.
--
-- Waiting tasks with the same needs, route and tenant form a lane. Only its head waits at a place: in the wait queue of
-- one limit, or for the locks. When its turn comes, it is invited if nothing blocks it, or moves to a place that
-- does. A backlog therefore costs one move, not one per task.
--
-- `task`: the result of read_task, or the same fields.

-- @include core/queue/task/common
-- @include capacity
-- @include invitations
-- @include wait-queues

local LOCKS_PLACE, HEAD = '#locks', -1
-- How long a limit first keeps capacity for a task. Each further move adds as much. For P0 it keeps capacity from the
-- first move, and for at least as long as the task has waited.
local KEEP_MS = 5000

local function needs_lane(task) return task.locks or #uses_of(task.limit) > 1 end
local function places_of(task) return #uses_of(task.limit) + (task.locks and 1 or 0) end

-- The limit in whose wait queue a task belongs while it is limited. -> key | nil
local function queue_of(task)
  if not task.limit then return nil end
  if not needs_lane(task) then return uses_of(task.limit)[1].key end
  return task.waits_at ~= LOCKS_PLACE and task.waits_at or nil
end

local function lane_of(id, task)
  local keys = string.gsub(task.limit, '=%d+', '')
  local locks = ''
  -- A task that keeps its locks must not queue behind one that waits for them.
  if task.locks then locks = lazy.task_locks.place_of(id, task.locks) == 'kept' and id or task.locks end
  return table.concat(
    { task.priority, task.tenant or '', keys, locks, task.resumes and 'resumed' or '', queue_name(task) },
    '/'
  )
end

-- Releases the locks or lock requests of a task, unless it keeps them across attempts.
local function drop_locks(id, task)
  if task.locks then lazy.task_locks.end_attempt(id, { locks = task.locks }) end
end

-- A task's limits, from the one that is most likely its customer's own to the most widely shared: a key that ends with
-- the tenant, then a key under a pattern, then by concurrency, then as listed.
local function narrowest_first(task)
  local uses, rank, own = {}, {}, ':' .. (task.tenant or '')
  for n, use in ipairs(uses_of(task.limit)) do
    local limit = read_limit(use.key)
    local kind = own ~= ':' and string.sub(':' .. use.key, -#own) == own and 0 or limit.pattern and 1 or 2
    uses[n], rank[use] = use, kind * 1e10 + (limit.concurrency or 1e8) * 10 + n
  end
  table.sort(uses, function(a, b) return rank[a] < rank[b] end)
  return uses
end

-- Whether a limit narrower than `key` has no room for a task.
local function is_blocked_before(id, task, key)
  for _, use in ipairs(narrowest_first(task)) do
    if use.key == key then return false end
    if ms_until_room(use.key, id, task) then return true end
  end
end

-- The narrowest place that blocks a task. If there is none, the task has its locks. `turn_at`: the place where it has its
-- turn | nil. Until it has been to as many places as it needs, it does not overtake tasks that wait at another.
-- -> the place and its position among the task's needs | nil
local function find_obstacle(id, task, turn_at)
  local yields = not task.resumes and (not turn_at or tonumber(task.moves) < places_of(task) - 1)
  local uses = narrowest_first(task)
  for n, use in ipairs(uses) do
    local key = use.key
    if key ~= turn_at and (ms_until_room(key, id, task) or yields and has_queue_ahead(key, task)) then return key, n end
  end
  if task.locks and turn_at ~= LOCKS_PLACE and not lazy.task_locks.take_or_wait(id, task) then
    return LOCKS_PLACE, #uses + 1
  end
end

-- Prevents starvation when a task's limits never have capacity at the same time: the `count` narrowest keep one slot
-- and its tokens for it, and the others no longer do. A limit does so for one task, the oldest. The expiry ends any
-- cycle of tasks that wait for each other's kept capacity.
local function keep_capacity(id, task, count)
  local since = math.floor(task.limited_at or task.submitted_at)
  for n, use in ipairs(count > 0 and narrowest_first(task) or uses_of(task.limit)) do
    local key = use.key
    local limit = read_limit(key)
    local other = kept_for_another(limit, id)
    if n <= count and (limit.concurrency or limit.tokens) and (not other or since < other.since) then
      local ends = now + KEEP_MS * math.max(1, task.moves - places_of(task))
      if tonumber(task.priority) == 0 then ends = math.max(ends, 2 * now - since) end
      limit.kept = { id = id, weight = weight_at(task, key), since = since, ends = ends }
      redis.call(
        'HSET',
        KEY.limit(key),
        LIMIT.kept,
        table.concat({ id, limit.kept.weight, digits(since), digits(ends) }, ' ')
      )
      if limit.pattern then redis.call('SADD', KEY.limits, key) end
      if key ~= admitting then check_soon(key) end
    elseif limit.kept and limit.kept.id == id then
      limit.kept = nil
      redis.call('HDEL', KEY.limit(key), LIMIT.kept)
      if key ~= admitting then check_soon(key) end
    end
  end
end

-- Makes a task the head of its lane. At LOCKS_PLACE, it must already have requested its locks.
local function wait_as_head(id, task, place, is_new)
  redis.call('HSET', KEY.task(id), TASK.waits_at, place, TASK.moves, task.moves or 0)
  redis.call('ZADD', KEY.lane(task.lane), HEAD, id)
  redis.call('SADD', KEY.lanes(place), task.lane)
  if place ~= LOCKS_PLACE then wait_at_limit(id, task, place, is_new) end
end

-- Makes the next task of a lane without a head wait at this limit.
local function promote(lane, key)
  while true do
    local id = redis.call('ZRANGE', KEY.lane(lane), 0, 0)[1]
    if not id then return end
    local task = read_task(id)
    if task.state == 'limited' and task.lane == lane then return wait_as_head(id, task, key) end
    redis.call('ZREM', KEY.lane(lane), id)
  end
end

-- Does not release locks or lock requests.
local function leave_lane(id, task)
  local place = task.waits_at
  redis.call('ZREM', KEY.lane(task.lane), id)
  redis.call('HDEL', KEY.task(id), TASK.lane, TASK.waits_at, TASK.moves)
  if not place then return end
  redis.call('SREM', KEY.lanes(place), task.lane)
  -- Before the head leaves, so that its tenant keeps its position in the round-robin.
  promote(task.lane, place == LOCKS_PLACE and uses_of(task.limit)[1].key or place)
  if place ~= LOCKS_PLACE then leave_wait_queue(id, place, task) end
  keep_capacity(id, task, 0)
end

-- Invites a task that nothing blocks, or adds it to its lane. -> true if it is invited
local function invite_or_join_lane(id, task, is_new)
  task.lane, task.moves = lane_of(id, task), 0
  local lane, place = KEY.lane(task.lane), nil
  if redis.call('EXISTS', lane) == 0 then
    place = find_obstacle(id, task)
    if not place then
      invite(id, task)
      return true
    end
  end
  -- Without an age of its own, a task would be shown with that of its lane's head.
  redis.call('HSET', KEY.task(id), TASK.lane, task.lane, TASK.limited_at, task.limited_at or task.submitted_at)
  if place then
    wait_as_head(id, task, place, is_new)
  else
    redis.call('ZADD', lane, age_in(lane, id, task, is_new), id)
  end
  return false
end

-- The head of a lane has its turn where it waits, and fits there or is blocked elsewhere. It becomes ready or moves on.
local function advance(id, task, ready)
  local from = task.waits_at
  local place, n = find_obstacle(id, task, from)
  if not place then
    invite(id, task)
    leave_lane(id, task)
    return lazy.place_ready(id, task, ready)
  end
  redis.call('SREM', KEY.lanes(from), task.lane)
  if from == LOCKS_PLACE then
    drop_locks(id, task)
  else
    leave_wait_queue(id, from, task)
  end
  task.moves = task.moves + 1
  if task.moves > places_of(task) or tonumber(task.priority) == 0 then keep_capacity(id, task, n - 1) end
  wait_as_head(id, task, place)
end

-- -> the id of a lane's head, if it has one that is still waiting
local function head_of(lane)
  local id, score = unpack(redis.call('ZRANGE', KEY.lane(lane), 0, 0, 'WITHSCORES'))
  if not id or tonumber(score) ~= HEAD then return nil end
  local head = HMGET(KEY.task(id), TASK.state, TASK.lane, TASK.waits_at)
  return head.state == 'limited' and head.lane == lane and head.waits_at and id or nil
end

-- Whether a task is in its lane, either as the head or behind one.
local function is_in_lane(id, task)
  local head = task.lane and redis.call('ZSCORE', KEY.lane(task.lane), id) and head_of(task.lane)
  if not task.waits_at then return head and true or false end
  return head == id and redis.call('SISMEMBER', KEY.lanes(task.waits_at), task.lane) == 1
end

-- Queues a limited task again whose lane is damaged. -> true if it is invited
local function rejoin_lane(id, task)
  if task.lane then
    leave_lane(id, task)
    if not head_of(task.lane) then promote(task.lane, uses_of(task.limit)[1].key) end
  end
  drop_locks(id, task)
  return invite_or_join_lane(id, task)
end
