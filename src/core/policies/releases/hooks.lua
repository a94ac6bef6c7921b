-- Attaches releases to the task scripts: it pins tasks, and records where they have run (pins.lua).

-- @include core/policies/restrictions
-- @lazy pins

function hooks.accepted(id, task)
  if task.release or has_releases() then lazy.pins.inherit(id, task) end
end

function hooks.leaving(id, task, state)
  if state == 'blocked' and task.waits_for_release then lazy.pins.to_run(id, task) end
  if state == 'ended' then lazy.pins.reopened(id) end
end

function hooks.started(id, task, holder, token, unsaved, note)
  if has_releases() then unsaved = { TASK.ran_on, lazy.pins.started(id, task, holder), unpack(unsaved or {}) } end
end

function hooks.attempt_ended(id, task, settlement, has_run)
  if settlement.verdict == 'suspend' and not settlement.resident and has_releases() then lazy.pins.to_holder(id) end
  if has_run and not task.version then lazy.pins.keep_version(id, task) end
end

function hooks.ended(id, task, is_stopping)
  if task.release then lazy.pins.ended(id, task.release) end
end

function hooks.run_changed(id, state, first)
  if state == 'ended' and has_releases() then lazy.pins.run_ended(id) end
end
