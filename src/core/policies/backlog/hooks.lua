-- Attaches the backlog to the task scripts: it counts the waiting tasks (backlog.lua), and caps them (caps.lua).

-- @include core/policies/restrictions
-- @lazy backlog
-- @lazy caps

function hooks.refusal(task, options)
  local refusal = not is_unrestricted() and lazy.caps.refusal_of_task(task, options)
  if refusal then return refusal end
end

function hooks.changed(id, task, unsaved)
  if unsaved then
    unsaved[#unsaved + 1] = TASK.counted_in
    unsaved[#unsaved + 1] = lazy.backlog.enter(id, task)
  else
    lazy.backlog.update(id, task)
  end
end

function hooks.started(id, task, holder, token, unsaved, note)
  if (task.counted_in or is_loaded('backlog')) and lazy.backlog.started(id, task) then
    unsaved = { TASK.counted_in, '', unpack(unsaved or {}) }
  end
end

function hooks.ended(id, task, is_stopping)
  if task.state ~= 'running' or (task.counted_in or '') ~= '' then lazy.backlog.update(id) end
end

function hooks.flush()
  if is_loaded('backlog') then lazy.backlog.write_starts() end
end
