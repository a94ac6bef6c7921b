-- Grants attempts of ready tasks to the agents that received their messages. Takes a batch of claims.
--
-- ARGV[4..], per claim; '' where unknown:
--   id
--   holder: the claiming instance
--   redelivered: 1 if the broker has delivered the message before | 0
--   deaths: the task's number of deaths when the message was published
--   attempt: the attempt that the message was published for
--   copy: the marker of a republished message | 0: the original
--   class: the priority in the message
--   nonce: identifies the request of a bus-only agent that waits for this decision
--   fingerprint: identifies a published message
--   queue: '<capability>.p<class>' if the message comes from a task queue | '@': the agent has no slot for the task of
--     an inbox message, so the task moves to its list
--   trace: the trace context in a message of Muster
-- Reply, per claim:
--   a grant, in the format of start.lua
--   {"traced", a grant, the task's trace}: instead, for a claim with a fingerprint
--   {"held", instance that runs it, 1 if that instance is claiming with a second copy of the message | 0}
--   {"obsolete", state | "unfit" | "listed"}: the message is stale, or the task has moved to a list
--   {"draining"}: the agent takes no new tasks, so the message must go to another
--   {"unknown"}: also if the task does not have the fingerprint
--   {"released", one of the above, {tasks that are now ready, because the batch made room}}: only the last claim

-- @include core/queue/task/prelude
-- @include core/queue/graph/cancellation/cancel-gate
-- @include start
-- @lazy core/queue/timers/tombstones

-- After a bus-only agent starts a task, all tasks of that capability go through queues for this long. The agent would
-- otherwise receive none.
local QUEUED_MS = 60000

-- Whether both values are known and different.
local function differ(a, b) return a ~= '' and b ~= '' and a ~= b end

-- The message copy from which a bus-only agent started the task.
-- -> attempt and marker of that copy; '' where unknown
local function begun_with(task)
  local token, attempt, copy = string.match(task.began_with or '', '^(%S+) (%S*) (%S*)$')
  -- The field is from an earlier attempt: this one was granted by a version that does not write it.
  if token ~= task.token then return '', '' end
  return attempt, copy
end

-- Up to release 0.6, a bus-only agent could start a task from a message without asking, and without a lease. It acked the
-- message only at the end, so a redelivery means that it has abandoned the task. That of another copy proves nothing.
local function is_abandoned(task, redelivered, attempt, copy)
  if task.state ~= 'running' or redelivered ~= '1' or not is_bus_only(task.holder) then return false end
  local begun_attempt, begun_copy = begun_with(task)
  return not differ(begun_attempt, attempt) and not differ(begun_copy, copy)
end

-- Whether a message was published twice and the same bus-only agent received both copies.
local function is_second_copy(task, holder, attempt, copy)
  if task.holder ~= holder or not is_bus_only(holder) then return false end
  local begun_attempt, begun_copy = begun_with(task)
  return not differ(begun_attempt, attempt) and differ(begun_copy, copy)
end

local batch = { held = {}, not_ready = {} }
local ready = {}

-- Makes an abandoned task ready. -> whether it is one
local function take_abandoned(id, task, redelivered, attempt, copy)
  if not is_abandoned(task, redelivered, attempt, copy) then return false end
  -- An earlier claim of this batch may have started that attempt.
  write_index('SADD', batch.held)
  write_index('ZREM', batch.not_ready)
  redis.call('SREM', KEY.held(task.holder), id)
  drop_timeout(id, task.timeout, task.deadline_at)
  redis.call('HINCRBY', KEY.task(id), TASK.lost_attempts, 1)
  local err = '{"code":"AGENT_LOST","message":"It was delivered again: its agent gave it up without a report."}'
  add_attempt(id, task, err)
  task.state = 'ready'
  return true
end

-- The answer to a claim of a task that is running.
local function answer_held(id, task, holder, attempt, copy, nonce)
  local is_request = nonce ~= '' and task.holder == holder
  local is_second = is_second_copy(task, holder, attempt, copy)
  -- A repeated request is granted again. Its agent only starts now, so its heartbeats could not list the task.
  if is_request and not is_second then redis.call('HSET', KEY.task(id), TASK.renewed_at, NOW) end
  return { 'held', task.holder, is_second and 1 or 0 }
end

-- Whether a message predates a change of priority (set-priority.lua). The current message is a copy of the body.
local function has_old_priority(id, task, class)
  local current = task.submitted_priority and string.match(redis.call('GET', KEY.body(id)) or '', PRIORITY_IN_BODY)
  return differ(class, current or '')
end

-- Whether a message is of a deleted task whose id was used again. It has that task's input.
local function is_of_deleted_task(id, task, trace, queue)
  if trace == '' or trace == task.traceparent then return false end
  return lazy.tombstones.has(id, string.match(queue, '^([^.]+)%.p') or task.capability)
end

-- By queue: a time up to which its messages have been delivered. A relay infers lost messages from it (due.lua).
local delivered = {}
local DELIVERED_MS = 3600000
-- A manager rarely stores a published task later than this. If it does, a relay may publish a needless duplicate.
local MAX_INGEST_LAG_MS = 3900000

local function advance(mark, at) delivered[mark] = math.max(delivered[mark] or 0, at) end

-- Uses the earliest time at which the message can have been published: a later one would make queued tasks look lost.
local function record_delivery(queue, task, copy)
  local stored_at = tonumber(task.submitted_at) or 0
  if (tonumber(copy) or 0) > 0 then
    advance(queue, math.min(tonumber(copy), now))
  elseif task.digest ~= FROM_MESSAGE then
    advance(queue, stored_at)
  elseif task.published_in then
    -- A manager stores published tasks in their order, but possibly late. An agent may store them at any time.
    advance(queue .. ':published', stored_at)
    advance(queue, stored_at - MAX_INGEST_LAG_MS)
  end
end

local function write_deliveries()
  for queue, at in pairs(delivered) do
    local key = KEY.delivered(queue)
    if at > (tonumber(redis.call('GET', key)) or 0) then redis.call('SET', key, digits(at), 'PX', DELIVERED_MS) end
  end
end

local function claim(id, holder, redelivered, deaths, attempt, copy, class, nonce, fingerprint, queue, trace)
  local task = read_task(id)
  -- A handoff changes the body, so that the published message no longer describes the task.
  if task.state and fingerprint ~= '' and (task.fingerprint ~= fingerprint or task.handed_over) then
    return { 'unknown' }
  end
  if not task.state then return { 'unknown' } end
  local is_shelved = queue == '@'
  if queue ~= '' and not is_shelved then record_delivery(queue, task, copy) end
  -- The task was redriven or moved since, possibly with another payload, capability or agent.
  if deaths ~= '' and tonumber(deaths) ~= (tonumber(task.deaths) or 0) then return { 'obsolete', task.state } end
  if has_old_priority(id, task, class) then return { 'obsolete', task.state } end
  if is_of_deleted_task(id, task, trace, queue) then return { 'obsolete', task.state } end
  is_delivered[task] = true
  local is_own = task.state == 'running' and task.holder == holder
  local may_start = not task.finished_at and not is_own and not is_shelved
  if may_start and lazy.agents.unavailability(holder, 'message') then return { 'draining' } end
  -- The claim uses up the message.
  if task.queued_for then
    task.queued_for = nil
    redis.call('HDEL', KEY.task(id), TASK.queued_for)
  end
  if is_shelved and task.state == 'ready' then
    if not task.listed_in then lazy.place_ready(id, task, {}, 'read') end
    return { 'obsolete', 'listed' }
  end
  local is_ready = task.state == 'ready'
    or task.state == 'running'
      and not is_shelved
      and not is_late(task.deadline_at)
      and not is_stopped(id, task)
      and lazy.take_abandoned(id, task, redelivered, attempt, copy)
  local grant, obstacle
  -- The first grant proved that the caller may write this holder's set.
  if is_ready then
    grant, obstacle = start_or_wait(id, task, holder, ready, leased[holder] and batch)
  end
  -- A bus-only agent starts from its request, not from a message, so no redelivery ends its attempt.
  if nonce ~= '' then
    attempt, copy = grant and string.match(grant, '^%d+') or '', nonce
  end
  if not grant then
    if obstacle == 'refused' then return { 'obsolete', 'unfit' } end
    if task.state ~= 'running' then return { 'obsolete', task.state } end
    return lazy.answer_held(id, task, holder, attempt, copy, nonce)
  end
  if is_bus_only(holder) then
    redis.call('HSET', KEY.task(id), TASK.began_with, task.token .. ' ' .. attempt .. ' ' .. copy)
    redis.call('SET', KEY.queued(task.capability), now + QUEUED_MS, 'PX', QUEUED_MS)
  end
  require_lease(holder)
  return fingerprint == '' and grant or { 'traced', grant, task.traceparent }
end

local answers = {}
write_after(function()
  for i = 4, #ARGV, 11 do
    answers[#answers + 1] = claim(unpack(ARGV, i, i + 10))
  end
  write_deliveries()
  policies.admit(BUDGET, ready)
  if #ready > 0 then answers[#answers] = { 'released', answers[#answers], ready } end
end, function()
  write_index('SADD', batch.held)
  write_index('ZREM', batch.not_ready)
end)
flush_notices()
return answers
