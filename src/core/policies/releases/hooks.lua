-- Attaches releases to the task scripts: it pins tasks, and records where they have run (pins.lua).

-- @include core/policies/restrictions
-- @lazy pins

function hooks.accepted(id, task)
  if task.release or has_releases() then lazy.pins.inherit(id, task) end
end

function hooks.accepted_in_run(id, fields, size)
  local may_be_pinned = has_releases()
  for n = 1, size, 2 do
    may_be_pinned = may_be_pinned or fields[n] == TASK.release
  end
  if may_be_pinned then lazy.pins.inherit(id, to_task({ unpack(fields, 1, size) })) end
end

function hooks.reopened(id)
  redis.call('HDEL', KEY.task(id), TASK.rejected_by)
  local pin = HMGET(KEY.task(id), TASK.release, TASK.capability)
  -- An unused release may have been removed since.
  if pin.release and lazy.routes.has_offered(pin.release, pin.capability) then
    lazy.pins.reopened(id, pin.release)
  elseif pin.release then
    lazy.pins.set(id, pin, nil)
  end
end

function hooks.unblocked(id, task)
  if task.waits_for_release then lazy.pins.to_run(id, task) end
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

function hooks.run_ended(id)
  if has_releases() then lazy.pins.run_ended(id) end
end
