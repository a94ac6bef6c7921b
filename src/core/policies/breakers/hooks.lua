-- Attaches pauses and breakers to the task scripts: a task behind a closed gate is withheld (gates.lua).

-- @include core/policies/restrictions
-- @lazy gates

function hooks.wait(id, task, unsaved)
  if task.withheld_by then lazy.gates.forget(id, task) end
  if has_gates() and lazy.gates.withholds(id, task) then return 'ready' end
end

function hooks.publishing(id, task, agent)
  if task.withheld_by then
    lazy.gates.withhold(id, task, task.withheld_by)
    return true
  end
  if has_gates() and not lazy.gates.publish(id, task) then return true end
end

-- An agent applies its breaker to messages itself: it stops consuming, whereas a refused message would return.
--
-- A breaker counts each task once. So if errors do not show an outage, the retries of a failing agent do not go ahead of
-- older tasks, or the first tasks would use up their attempts before enough others have failed to open it.
function hooks.refused(instance, route, task, via)
  if task and via ~= 'message' and has_gates() and lazy.gates.blocks_agent(instance, task.capability) then
    return 'breaker'
  end
  if via == 'failing' and task.attempt and lazy.backlog.has_older(task) then return 'older' end
end

function hooks.obstacle(id, task, instance)
  if task.withheld_by or has_gates() and lazy.gates.blocking_start(id, task) then return 'gate' end
end

function hooks.obstructed(id, task, holder, obstacle)
  if obstacle == 'gate' then
    return lazy.gates.withhold(id, task, lazy.gates.blocking_start(id, task) or task.withheld_by)
  end
end

function hooks.started(id, task, holder, token, unsaved, note)
  if has_gates() then lazy.gates.started(id, task) end
  if task.waits_for_breaker then redis.call('HDEL', KEY.task(id), TASK.waits_for_breaker) end
end

function hooks.attempt_ended(id, task, settlement, has_run)
  if settlement.outage then redis.call('HSET', KEY.task(id), TASK.outage, settlement.outage) end
  if settlement.gate then redis.call('HSET', KEY.task(id), TASK.waits_for_breaker, settlement.gate) end
end

function hooks.timers(timed, polled) table.insert(timed, KEY.gates) end

function hooks.due(budget, ready)
  if redis.call('EXISTS', KEY.gates) == 1 then budget = lazy.gates.release_due(budget, ready) end
end
