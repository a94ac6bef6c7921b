-- Encodes a ready task for `readyTask` in replies.ts. Redis sends only the positions of a table, so scripts use its
-- named fields. Part of common.lua.

-- `agent`: if given, the message goes to that agent. `is_diverted`: it goes to a free agent, if there is one.
local function describe(id, task, agent, is_diverted)
  local attempt = next_attempt(task)
  -- A redrive or a change of priority makes a message obsolete.
  local has_message = tonumber(task.queued_for) == attempt and not task.deaths and not task.submitted_priority
  local is_routed = policies.route(id, task)
  local address = agent or not is_routed and task.assigned_to
  local body = redis.call('GET', KEY.body(id)) or ''
  return {
    id,
    task.capability,
    tonumber(task.priority),
    attempt,
    body,
    task.traceparent or '',
    task.root or '',
    tonumber(task.hops) or 0,
    address or '',
    (is_routed or task.least_connections) and 'routed' or is_diverted and 'diverted' or '',
    tonumber(task.deaths) or 0,
    has_message and 1 or 0,
    task.reply or '',
    id = id,
    body = body,
    address = address,
    record = task,
    is_routed = is_routed,
  }
end

local function add_assignment(described, holder, grant)
  table.insert(described, holder)
  table.insert(described, grant)
end
