-- Attaches releases to the task scripts: it pins tasks and records where they have run (pins.lua), and decides which
-- agents fit them (routes.lua).

-- @include core/policies/restrictions
-- @lazy routes
-- @lazy pins

-- Whether a route names a release or a version.
local function names_release(route) return is_route(route) and not string.find(route, '^[^;]*;;;') end

function hooks.route(id, task)
  if task.version or task.release or has_releases() then
    local needs = lazy.pins.needs_of(id, task)
    return needs.route, lazy.routes.is_shared(needs)
  end
end

function hooks.refused(instance, route, task, via)
  local may_matter = route and (has_releases() or names_release(route))
  if may_matter and not lazy.routes.fits(instance, lazy.routes.needs_of_route(route)) then return 'unfit' end
end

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
