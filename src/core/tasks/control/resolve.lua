#!lua flags=allow-oom
-- Skips or completes an unfinished or dead task for an operator. Its dependents then start, including those that have
-- failed with it. A running handler is stopped and its descendants are cancelled, as in cancel.lua.
--
-- Invariant: no dependent starts before that tree has stopped, as replaced work must (cancellation/replacement.ts).
--
-- ARGV[4..]:
--   id
--   outcome: JSON, see fixed-outcome.lua
--   decision: JSON for the journal | ''
--   requester: for the mark of its descendants
--   act: JSON for its history | ''
-- Reply; see ResolveAnswer in store.ts:
--   {"resolved", previous state, {root, mark} | {} if no mark was stored, {tasks that are now ready},
--     {tasks that ended}, 1 if more dependents must be released | 0}
--   {"ended", state, reason}
--   {"deduplicated", the run that holds the unique key of its run, "run"}
--   {"more"} | {"fell"} | {"stopping"} | {"unknown"} | {"archived", id}

-- @include core/queue/task/prelude
-- @include core/ledger/outbox
-- @include core/ports/archive/marks
-- @lazy core/queue/waits/suspended
-- @include core/queue/graph/finish-task
-- @include core/queue/dead-letters/reopen

local id, outcome_json, decision, requester, act = unpack(ARGV, 4, 8)
if is_archived(id) then return { 'archived', id } end
local task, outcome = read_task(id), cjson.decode(outcome_json)
local state = task.state
if not state or is_open(id) or is_half_deleted(id, task) then return { 'unknown' } end
local has_fallen = ended_by_dependency(state, task.reason)
  or state == 'dead' and (tonumber(task.failed_dependencies) or 0) > 0
if has_fallen then return { 'fell' } end
if state == 'completed' or state == 'cancelled' or task.retired_by then return { 'ended', state, task.reason or '' } end
-- Its dependents would otherwise run beside the newer work.
if is_replaced(id, task) then return { 'ended', state, 'replaced' } end
local stored = lazy.fixed_outcome.read(id)
-- An operator's later decision replaces one that has not taken effect, but not the end of a branch.
local is_repeated = stored and stored.reason == outcome.reason and stored.output == outcome.output
if is_repeated or stored and stored.reason == 'skipped' then return { 'ended', stored.state, stored.reason } end

if state == 'dead' then
  -- A replay of the task's id is the only way to resume cancelled work.
  local canceller = canceller_of(id, task)
  if canceller then return { 'ended', state, is_replacement(canceller) and 'replaced' or 'tree_cancelled' } end
  local refusal = refusal_to_reopen(id, task)
  if refusal then return refusal end
  if not reopen_dead(id, task, lazy.grace.is_running(id, task)) then return { 'more' } end
  store_waiting(id, 'blocked')
end
record_decision(decision)
add_act(id, act)

local has_handler = state == 'running' or state ~= 'dead' and task.resident ~= nil
local is_stopping = has_handler and lazy.grace.begin(id, task, true)
local ready, ended, parents = {}, {}, {}
if state == 'blocked' or state == 'dead' then
  lazy.fixed_outcome.store(id, task, outcome)
  if redis.call('SCARD', KEY.open(id)) == 1 then lazy.fixed_outcome.apply_stored(id, task, parents, ended) end
else
  lazy.fixed_outcome.apply(id, outcome, parents, ended, is_stopping)
end
-- The sweep of a mark would also cancel a task that still waits for its dependencies.
local marked = ended_as[id] and { cancel_descendants(id, task, requester) } or {}
if marked[1] then await_stop(id, id, marked[1]) end
if has_handler then notify(task.holder, '{"kind":"cancel","id":"' .. id .. '","reason":"' .. outcome.reason .. '"}') end
local more, budget = release_dependents(parents, BUDGET, ready, ended)
policies.admit(budget, ready)
resume_waiters(ready)
policies.flush()
flush_notices()
return { 'resolved', state, marked, ready, ended, more }
