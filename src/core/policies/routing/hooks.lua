-- Attaches the rules about agents to the task scripts: which agent may take a task (agents.lua), how a task reaches
-- the few that fit it (routes.lua), and how it bypasses the queue if one is free (free-agents.lua).

-- @include core/policies/restrictions
-- @include route-codec
-- @lazy agents
-- @lazy routes
-- @lazy check-routes
-- @lazy free-agents

-- Whether some agent of the task's capability may be unfit for it.
local function has_needs(task) return task.requires or task.version or task.release or has_releases() end

function hooks.route(id, task)
  if task.least_connections or has_needs(task) then return lazy.routes.route_of(task, lazy.pins.needs_of(id, task)) end
end

function hooks.accepted_ready(id, task, unsaved, is_routed)
  is_routed = is_routed or task.requires or (task.release or has_releases()) and lazy.policies.route(id, task)
end

function hooks.relaying() lazy.check_routes() end

function hooks.relayed(id, task)
  if is_route(task.listed_in) and policies.route(id, task) ~= task.listed_in then unlist(id, task) end
end

function hooks.is_draining(instance) return lazy.agents.unavailability(instance, 'message') end

-- A retry that avoids this agent goes to the inbox of a free one.
function hooks.obstacle(id, task, instance)
  local refusal = instance and lazy.agents.refusal(instance, id, task, is_delivered[task] and 'message' or 'request')
  if refusal then return 'refused', refusal == 'failed' end
end

function hooks.free_agent(id, task, held)
  -- Only a grant from a claim or a settlement tells the agent about declared limits. A suspect has its agent already.
  if task.locks or task.declared or task.lost_alone and is_suspect(task) then return nil end
  -- In the buffer of an agent, a task would hold a slot of its limit without running, could be lost a second time, or
  -- could start after its message has expired.
  return lazy.free_agents.assign(id, task, held, not task.limit and not task.lost_attempts and not task.start_by)
end

function hooks.attempt_ended(id, task, settlement, has_run)
  if settlement.verdict == 'retry' then lazy.agents.record_failure(id, task) end
  if settlement.verdict == 'decline' then lazy.free_agents.use_queues(task.capability) end
end

function hooks.needs_timer(id, task)
  if policies.route(id, task) then return true end
end
