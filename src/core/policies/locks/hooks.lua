-- Attaches locks to the task scripts. A task without locks loads nothing of task-locks.lua.

-- @lazy task-locks

-- As place_of in task-locks.lua, without the locks that a task keeps for its grace period.
local function lock_place_of(id, task)
  if not (task.locks or task.owns_tickets) or task.finished_at and lazy.grace.is_stopping(id, task.order_key) then
    return 'none'
  end
  return lazy.task_locks.place_of(id, task.locks)
end

-- A task with limits has requested its locks together with those (limits/lanes.lua).
function hooks.wait(id, task, unsaved)
  if task.locks and not task.limit and not lazy.task_locks.take_or_wait(id, task) then return 'limited' end
end

function hooks.obstacle(id, task, instance)
  if task.locks and not (instance and lazy.task_locks.has_all(id, task.locks)) then return 'locks' end
  if task.locks and keeps_token[task] and not lazy.task_locks.holds_under(id, task.locks, task.token) then
    return 'replay'
  end
end

function hooks.obstructed(id, task, holder, obstacle)
  if obstacle == 'locks' then
    if lazy.task_locks.take_or_wait(id, task) or task.limit and lazy.limits.step_back(id, task) then
      return try_start(id, task, holder)
    end
    return become_limited(id, task)
  end
end

function hooks.started(id, task, holder, token, unsaved, note)
  if task.locks then token = lazy.task_locks.hold(id, task.locks, holder, token, keeps_token[task]) end
end

function hooks.timers(timed, polled) table.insert(polled, KEY.unlocked) end

function hooks.due(budget, ready)
  if redis.call('EXISTS', KEY.unlocked) == 1 then budget = lazy.task_locks.admit(budget, ready) end
end

function hooks.attempt_ended(id, task, settlement, has_run)
  if task.locks or task.owns_tickets then
    lazy.task_locks.end_attempt(id, task, settlement.keeps_locks, settlement.cached)
  end
end

-- A handler waits for a lock as the target '#lock:<ticket>'.
function hooks.is_over(kind, name)
  if kind == 'lock' then return not lazy.task_locks.is_waiting(name), true end
end

function hooks.is_holding(id, task, until_over)
  local may_hold = until_over and (task.locks or task.owns_tickets)
  if may_hold and lazy.task_locks.place_of(id, task.locks) ~= 'none' then return true end
end

function hooks.grace(id, task, phase, ms)
  if phase == 'over' then lazy.task_locks.leave_remaining(id) end
end

function hooks.ended(id, task, is_stopping)
  if (task.locks or task.owns_tickets) and not is_stopping then lazy.task_locks.leave_all(id, task) end
end

function hooks.admit(budget, ready)
  if is_loaded('task_locks') then budget = lazy.task_locks.admit_new(budget, ready) end
end
