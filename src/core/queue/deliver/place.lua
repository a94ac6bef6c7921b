-- Decides where a ready task waits (docs/internals/adr/0026). Part of common.lua.
--
-- Invariant: a ready task has a message or an entry in a list, never both. A new task gets a message, in the queue of
-- its class or in the inbox of its agent. A task is listed instead if it has started before, if it has a route, if
-- an agent has read its message without starting it, or if it competes for a free slot with other classes (lists.lua).

-- The policies may restrict a task to some agents.
-- -> the route that says which | nil; and whether every agent that reads the task's queue fits it anyway
-- @hook route(id, task)

-- -> the route that an agent must fit | nil: any agent of the capability does; and whether its queue may serve it
local function required_route(id, task)
  local route, is_shared = policies.route(id, task)
  if route or not (task.requires or task.least_connections) then return route, is_shared end
  return encode_route(task.capability, task.requires, nil, nil, nil, task.assigned_to), not task.requires
end

-- -> the route of a task that its queue cannot serve, because RabbitMQ chooses the consumer | false or nil
local function waiting_route(id, task)
  local route, is_shared = required_route(id, task)
  return (not is_shared or task.least_connections and not task.assigned_to) and route
end

local function list_of(id, task)
  return waiting_route(id, task) or task.assigned_to and own_list(task.assigned_to) or task.capability
end

-- Whether RabbitMQ has an unclaimed message for the next attempt. A redrive or a change of priority makes one obsolete.
local function has_message(task)
  return tonumber(task.queued_for) == next_attempt(task) and not task.deaths and not task.submitted_priority
end

-- Managers run the tasks of a few capabilities (task/rules/of-managers.ts), and read only queues.
local function is_of_managers(task)
  return is_listed_in(
    'approval callback inbox notify trigger',
    string.match(task.capability, '^muster%-(.+)') or '',
    ' '
  )
end

-- Encodes a ready task for `readyTask` in task/answers.ts. Redis sends only the positions of a table, so scripts use its
-- named fields. A listed task has no body here, since nobody publishes it.
local function describe(id, task)
  return {
    id,
    task.capability,
    tonumber(task.priority),
    next_attempt(task),
    not task.listed_in and redis.call('GET', KEY.body(id)) or '',
    task.traceparent or '',
    task.root or '',
    tonumber(task.hops) or 0,
    task.assigned_to or '',
    task.listed_in and 'listed' or has_message(task) and 'queued' or '',
    tonumber(task.deaths) or 0,
    task.reply or '',
    id = id,
    record = task,
  }
end

-- Sends the message of a described task to the inbox of an agent.
local function address_to(described, agent)
  described[9], described[10] = agent, 'handed'
end

-- A described task has started on an agent, which needs its body.
local function add_assignment(described, holder, grant)
  if described[5] == '' then described[5] = redis.call('GET', KEY.body(described.id)) or '' end
  described[10], described[13], described[14] = '', holder, grant
end

-- That agent was sent the task, and has received it unless `is_unheard`.
local function mark_sent(described, is_unheard) described[10] = is_unheard and 'unheard' or 'sent' end

local function unlist(id, task)
  local list = task.listed_in
  task.listed_in = nil
  redis.call('ZREM', KEY.pickList(list), id)
  redis.call('HDEL', KEY.task(id), TASK.listed_in)
  if chosen_release(list) then policies.changed(id) end
end

-- A task is about to get its message or its entry. -> true if a policy withholds it instead, now or still: it is then
-- stored as ready, and TASK.withheld_by says why. A policy may also set `agent` to the one that should run the task.
-- @hook publishing(id, task, agent) return false, agent

-- Makes a task ready and, unless a policy withholds it, adds it to `ready`, which the caller must dispatch.
-- `message`: 'read' if an agent has read its message without starting it | 'gone' if that has left RabbitMQ unread | nil
local function place_ready(id, task, ready, message)
  local state = task.state
  task.ready_at = state == 'ready' and task.ready_at or NOW
  local is_withheld, agent = policies.publishing(id, task)
  if is_withheld then return end
  -- A dead letter that is replayed counts as new work.
  local is_new = state == 'dead' or state == 'blocked' or state == 'scheduled'
  local is_started = not is_new and (tonumber(task.attempt) or 0) > 0
  local check_at
  local needs_list = not has_message(task) and (is_started or message or agent or waiting_route(id, task))
  if task.listed_in or needs_list and not is_of_managers(task) then
    local list = agent and own_list(agent) or list_of(id, task)
    check_at = lazy.lists.enter(id, task, list, is_started, message == 'read' or state ~= 'ready')
  end
  task.state = 'ready'
  redis.call('HSET', KEY.task(id), TASK.state, 'ready', TASK.ready_at, task.ready_at)
  if placed.will_assign and state == 'blocked' and not check_at then
    placed.unindexed[id] = true
  else
    lazy.index_ready(id, task, check_at)
  end
  ready[#ready + 1] = describe(id, task)
  table.insert(placed.tasks, ready[#ready])
  placed.is_mixed = placed.is_mixed or task.priority ~= placed.tasks[1].record.priority
end
