#!lua flags=allow-oom
-- Settles a batch of attempts, ending or requeuing their tasks. The token ensures that each attempt is settled once.
--
-- ARGV[4]: 1 if newly ready tasks may be assigned to agents with free slots | 0
-- ARGV[5..], per settlement; '' where unset:
--   id
--   token
--   verdict: "complete", or the name of a function in verdicts.lua
--   output: JSON
--   error: JSON
--   details: JSON of the other fields of the verdict; see `verdictDetails` in settlement.ts. Also `span`
--   successors: capabilities for which the agent can start another task now: ',review,deploy,'
--   unstarted: 1 if the attempt ended before its handler
-- Reply, per settlement: "settled" if all other values are empty, or a list of
--   "settled" | "stale": the token is not the latest | "unknown": there is no such task
--   {tasks that are now ready}
--   {dependents that ended}
--   1 if more dependents must be released | 0
--   {ready task, grant}: granted directly to this agent | 0
--   {ready task, ms}: its message must be delayed in the broker for this long | 0
--   1 if the task is dead because its next attempt would miss its deadline | 0

-- @include core/queue/task/prelude
-- @lazy core/queue/waits/suspended
-- @lazy core/queue/waits/wait-cycles
-- @include core/queue/graph/finish-task
-- @include core/queue/graph/cancellation/cancel-gate
-- @include start
-- @include core/queue/deliver/assign-ready
-- @lazy verdicts

local function decode_settlement(id, token, verdict, output, err, details, successors, unstarted)
  local settlement = {
    id = id,
    token = token,
    verdict = verdict,
    output = output,
    error = err,
    successors = successors,
    is_unstarted = unstarted ~= '',
  }
  if details ~= '' then
    for name, value in pairs(cjson.decode(details)) do
      settlement[name] = value
    end
  end
  return settlement
end

local function encode_answer(outcome, changes)
  local has_tasks = #changes.ready > 0 or #changes.ended > 0 or changes.successor or changes.delayed
  if outcome == 'settled' and not has_tasks and changes.more == 0 and not changes.is_late then return outcome end
  return {
    outcome,
    changes.ready,
    changes.ended,
    changes.more,
    changes.successor and { changes.successor, changes.grant } or 0,
    changes.delayed and { changes.delayed, changes.delay_ms } or 0,
    changes.is_late and 1 or 0,
  }
end

local function is_any_ready_before(class)
  local keys = {}
  for more_urgent = 0, class - 1 do
    keys[#keys + 1] = KEY.ready(digits(more_urgent))
  end
  return #keys > 0 and redis.call('EXISTS', unpack(keys)) > 0
end

-- Grants one released task directly to the settling agent, bypassing the broker, unless a more urgent task is ready.
-- Removes the task from `ready`. -> its description and the grant | nil
local function take_next(ready, settlement, holder)
  for n, described in ipairs(ready) do
    local task = described.record
    local is_shared = not described.is_routed and not described.address
    if is_shared and is_listed_in(settlement.successors, task.capability, ',') then
      local grant = not is_any_ready_before(tonumber(task.priority)) and try_start(described.id, task, holder)
      return grant and table.remove(ready, n), grant
    end
  end
end

local function complete(settlement, task, changes)
  if settlement.span then redis.call('HSET', KEY.task(settlement.id), TASK.span, settlement.span) end
  end_task(
    settlement.id,
    'completed',
    nil,
    settlement.output,
    nil,
    changes.parents,
    task,
    settlement.is_blob and 'output_blob'
  )
end

local budget = BUDGET
-- The tasks that are now ready, and by id those that were declined.
local released, declined = {}, {}

-- -> the outcome
local function settle(settlement, changes)
  local id, verdict = settlement.id, settlement.verdict
  local task = read_task(id)
  if not task.state then return 'unknown' end
  -- A cached task resumes under the same token.
  local is_earlier = settlement.attempt and settlement.attempt ~= tonumber(task.attempt)
  if task.state ~= 'running' or task.token ~= settlement.token or is_earlier then return 'stale' end
  if verdict == 'decline' then declined[id] = true end
  if settlement.is_unstarted and task.start_by then redis.call('HINCRBY', KEY.task(id), TASK.unstarted, 1) end
  local carry_out = verdict == 'complete' and complete or lazy.verdicts[verdict]
  carry_out(settlement, task, changes)
  local ready = changes.ready
  if #changes.parents > 0 then
    changes.more, budget = lazy.release_dependents(changes.parents, budget, ready, changes.ended)
  end
  -- After each settlement, so that its agent can take the admitted task without a message.
  budget = policies.admit(budget, ready)
  resume_waiters(ready)
  if #ready > 0 and settlement.successors ~= '' then
    changes.successor, changes.grant = lazy.take_next(ready, settlement, task.holder)
  end
  for n = 1, #ready do
    released[#released + 1] = ready[n]
  end
  return 'settled'
end

local may_assign, answers = ARGV[4] == '1', {}
collected_ends = { held = {}, retention = {} }
write_after(function()
  for i = 5, #ARGV, 8 do
    local changes = { ready = {}, ended = {}, parents = {}, more = 0 }
    answers[#answers + 1] = encode_answer(settle(decode_settlement(unpack(ARGV, i, i + 7)), changes), changes)
  end
end, function()
  write_collected_ends()
  flush_notices()
end)
-- Assign last, after every settlement has freed its slot.
for _, described in ipairs(released) do
  if may_assign and not declined[described.id] then lazy.assign_task(described) end
end
policies.flush()
return answers
