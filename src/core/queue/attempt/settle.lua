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
--   details: JSON of the other fields of the verdict; see `verdictDetails` in settlement.ts. Also `is_saved`
--   unstarted: 1 if the attempt ended before its handler
-- Reply, per settlement: "settled" if all other values are empty, or a list of
--   "settled" | "stale": the token is not the latest | "unknown": there is no such task
--   {tasks that are now ready}
--   {dependents that ended}
--   1 if more dependents must be released | 0
--   ms until its retry is due | -1
--   1 if the task is dead because its result is late, or its next attempt would be | 0
--   1 if a manager publishes the event of its end | 0

-- @include core/queue/task/prelude
-- @lazy core/queue/waits/suspended
-- @lazy core/queue/waits/wait-cycles
-- @include core/queue/graph/finish-task
-- @include core/queue/graph/cancellation/cancel-gate
-- @include start
-- @include core/queue/deliver/assign-ready
-- @lazy core/queue/routing/serve-lists
-- @lazy verdicts

local function decode_settlement(id, token, verdict, output, err, details, unstarted)
  local settlement = {
    id = id,
    token = token,
    verdict = verdict,
    output = output,
    error = err,
    is_unstarted = unstarted ~= '',
  }
  if details ~= '' then
    for name, value in pairs(cjson.decode(details)) do
      settlement[name] = value
    end
  end
  return settlement
end

local function encode_answer(changes)
  local is_plain = #changes.ready == 0 and #changes.ended == 0 and changes.more == 0
  local has_details = changes.delay_ms or changes.is_late or changes.is_announced
  if changes.outcome == 'settled' and is_plain and not has_details then return 'settled' end
  return {
    changes.outcome,
    changes.ready,
    changes.ended,
    changes.more,
    changes.delay_ms or -1,
    changes.is_late and 1 or 0,
    changes.is_announced and 1 or 0,
  }
end

local function complete(settlement, task, changes)
  changes.is_announced = end_task(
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
-- The tasks that are now ready and may be assigned, and by id those that were declined.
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
  if verdict == 'complete' and is_late(task.deadline_at) and not settlement.is_saved then verdict = 'overdue' end
  local carry_out = verdict == 'complete' and complete or lazy.verdicts[verdict]
  carry_out(settlement, task, changes)
  local ready = changes.ready
  if #changes.parents > 0 then
    changes.more, budget = lazy.release_dependents(changes.parents, budget, ready, changes.ended)
  end
  -- After each settlement, so that its agent can take the admitted task without a message.
  budget = policies.admit(budget, ready)
  resume_waiters(ready)
  for n = 1, #ready do
    -- A manager may end an attempt too, but only its own agent completes it.
    if verdict == 'complete' then ready[n].caller = task.holder end
    if not declined[ready[n].id] then released[#released + 1] = ready[n] end
  end
  -- Its own agent needs no message for a dependent.
  if ready[1] and verdict == 'complete' then ready[1].preferred = task.holder end
  changes.holder = task.holder
  return 'settled'
end

local may_assign, settled = ARGV[4] == '1', {}
collected_ends, placed.will_assign = { held = {}, retention = {} }, may_assign
write_after(function()
  for i = 5, #ARGV, 7 do
    local changes = { ready = {}, ended = {}, parents = {}, more = 0, outcome = nil, holder = nil }
    changes.outcome = settle(decode_settlement(unpack(ARGV, i, i + 6)), changes)
    settled[#settled + 1] = changes
  end
end, write_collected_ends)
-- Only now, after every settlement has freed its slot.
if may_assign and (released[1] or placed.tasks[1]) then lazy.assign_all(released) end
local has_lists, is_served, answers = redis.call('EXISTS', KEY.routes) == 1, {}, {}
for n, changes in ipairs(settled) do
  local holder = changes.holder
  if has_lists and holder and not is_served[holder] then
    is_served[holder] = true
    lazy.serve_lists.serve_agent(holder, changes.ready)
  end
  answers[n] = encode_answer(changes)
end
policies.flush()
flush_notices()
return answers
