-- Attaches the isolation of tasks that may be crashing their agents to the task scripts (suspects.lua).

-- @lazy suspects

-- A task that has lost this many agents may be crashing them, and waits at this gate: see gates.lua.
local SUSPECT_LOSSES, SUSPECTS = 2, 'suspects'
local function is_suspect(task) return task.lost_alone and (tonumber(task.lost_attempts) or 0) >= SUSPECT_LOSSES end

-- The gate decides when a suspect goes next that has come back from an agent.
function hooks.wait(id, task, unsaved)
  if task.state == 'running' and is_suspect(task) then
    lazy.gates.withhold(id, task, SUSPECTS)
    return 'ready'
  end
end

function hooks.publishing(id, task, agent)
  if task.lost_alone then
    local may_publish
    may_publish, agent = lazy.suspects.invite(id, task)
    if not may_publish then return true end
  end
end

-- A suspect has its agent already, so it is not assigned. Nor does its cached code continue.
function hooks.obstacle(id, task, instance)
  if task.lost_alone and is_suspect(task) then
    if not instance or keeps_token[task] or not lazy.suspects.may_start(id, task, instance) then return 'suspect' end
  end
end

function hooks.obstructed(id, task, holder, obstacle)
  if obstacle == 'suspect' then return lazy.gates.withhold(id, task, SUSPECTS) end
end

function hooks.started(id, task, holder, token, unsaved, note)
  if task.lost_alone and is_suspect(task) then lazy.suspects.started(id, task, holder) end
end

function hooks.attempt_ended(id, task, settlement, has_run)
  if task.seat and settlement.verdict ~= 'decline' and settlement.verdict ~= 'lose' then
    lazy.gates.check_now(SUSPECTS)
  end
end

function hooks.ended(id, task, is_stopping)
  if task.seat then lazy.gates.check_now(SUSPECTS) end
end

function hooks.lost(id, task, ids, lost, is_last)
  local advice = lazy.suspects.record_lost(id, task, ids, lost, is_last)
  if advice then return advice end
end
