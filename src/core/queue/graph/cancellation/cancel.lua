#!lua flags=allow-oom
-- Ends an unfinished task. The agent running it is notified to stop, and its later reports are rejected.
--
-- The arguments of each call (calls.lua):
--   id
--   ends_as: "cancelled" | "dead"
--   reason
--   err: JSON
--   only: "ready" | "limited": only in that state | "approval": only if it needs approval to start |
--     "expiring": only if its expiration has passed and still applies | ''
--   decision: JSON for the journal | ''
--   fingerprint: with "expiring", that of the message which has expired | ''
--   with_descendants: 1 | 0
--   requester: for the mark of its descendants | ''
--   backlog_states: for a cancellation by filter, the states in which it applies: ',ready,limited,' | ''
--   seen: see as-selected.lua
--   act: JSON for its history | ''
--   by: the caller, for the event | ''
-- Its reply:
--   {"cancelled" | "already_final", previous state, instance that runs it | "", capability,
--     {root, mark} | {} if no mark was stored, {tasks that are now ready}, {dependents that ended},
--     1 if more dependents must be released | 0, 1 if a manager publishes the event}
--   {"unknown"}

-- @include core/queue/task/prelude
-- @include core/ledger/outbox
-- @lazy core/queue/waits/suspended
-- @include core/queue/graph/finish-task
-- @include cancel-gate
-- @include as-selected
-- @include core/queue/task/calls

local budget = BUDGET

-- Whether other work waits for the handler of a task, or will do so if an operator skips the dead task.
local function is_awaited(id, task, ends_as)
  if ends_as == 'dead' and redis.call('EXISTS', KEY.dependents(id)) == 1 then return true end
  local mark = mark_over(id, task)
  if not mark then return false end
  return is_replacement(requester_of(mark)) or redis.call('EXISTS', KEY.replaced(lazy.cancel_marks.top(mark))) == 1
end

local function cancel(given)
  local id, ends_as, reason, err, only, decision, fingerprint = unpack(given, 1, 7)
  local with_descendants, requester, backlog_states, seen, act, by = unpack(given, 8)
  local task = read_task(id)
  local state = task.state
  local is_expiring = only == 'expiring' and (fingerprint == '' or fingerprint == task.fingerprint)
  if is_expiring then
    -- The attempt may yet be declined, or end before its handler.
    local RECHECK_MS = 10000
    if fingerprint == '' and task.start_by and not is_late(task.start_by) then
      -- A merge has postponed it since the caller's read.
      is_expiring = false
    elseif state == 'running' and task.attempt - (task.unstarted or 0) == 1 then
      redis.call('ZADD', KEY.expiring, 'XX', digits(now + RECHECK_MS), id)
    else
      redis.call('ZREM', KEY.expiring, id)
    end
  end
  if not state or is_open(id) then return { 'unknown' } end
  local capability = task.capability
  local is_eligible = only == '' or state == only or is_expiring and can_expire(task)
  if only == 'approval' then
    is_eligible = state == 'blocked' and redis.call('SISMEMBER', KEY.open(id), '#approval') == 1
  elseif backlog_states ~= '' then
    is_eligible = is_as_selected(task, backlog_states, seen)
  end
  if state == 'completed' or state == 'dead' or state == 'cancelled' or not is_eligible then
    return { 'already_final', state, '', capability, {}, {}, {}, 0 }
  end
  record_decision(decision)
  add_act(id, act)
  local has_handler = state == 'running' or task.resident ~= nil
  local is_stopping = has_handler and lazy.grace.begin(id, task, is_awaited(id, task, ends_as))
  local marked = with_descendants == '1' and { cancel_descendants(id, task, requester) } or {}
  local ready, ended, parents = {}, {}, {}
  cancelled_by[id] = by ~= '' and by or nil
  local is_announced = end_task(id, ends_as, reason, nil, err, parents, task, nil, is_stopping)
  local holder = ''
  if has_handler then
    holder = task.holder
    notify(holder, '{"kind":"cancel","id":"' .. id .. '","reason":"' .. reason .. '"}')
  end
  local more, left = release_dependents(parents, budget, ready, ended)
  budget = policies.admit(left, ready)
  resume_waiters(ready)
  return { 'cancelled', state, holder, capability, marked, ready, ended, more, is_announced }
end

local replies = each_call(cancel)
flush_notices()
return replies
