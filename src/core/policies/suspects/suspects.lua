-- Runs suspects apart, so that a task that crashes its process takes no other task with it to the limit of losses. A lazy
-- module, used as lazy.suspects.
--
-- A suspect has lost several agents (is_suspect in hooks.lua). It starts only in a process in which no other suspect has
-- its turn. Its own running ancestors do not count, since they may be waiting for it. A turn lasts for a limited time, so
-- that neither a long task nor a wait that the store cannot see blocks the others.
--
-- A suspect that finds no process is withheld at the gate SUSPECTS (gates.lua). Otherwise it gets a seat in one process,
-- and waits in the list of that agent, so that no agent receives a suspect that it may not start.

-- @include core/queue/task/common

-- The first turn. It is TURN_GROWTH times as long after each further loss, so that it outlasts a task that crashes late.
local TURN_MS, TURN_GROWTH = 30000, 8
-- A suspect that its agent has not claimed after this time may move to a free agent.
local MOVE_MS = 5000
-- The size of the samples: agents per capability, agents for a task with `assigned_to`, and processes per review.
local MAX_COMPARED, MAX_OFFERS, MAX_REVIEWED = 64, 1000, 200

-- Agents that report the same `process_id` crash together.
local function process_of(instance)
  local agent = redis.call('HGET', KEY.owners, instance)
  local record = agent and redis.call('HGET', KEY.agents, agent)
  return record and string.match(record, '"process_id":"([%w_-]+)"') or instance
end

-- -> process, instance, ms since when | nil
local function seat_of(task) return string.match(task.seat or '', '^(%S+) (%S+) (%d+)$') end

local function write_seats(process, tasks)
  local ids = {}
  for n, seated in ipairs(tasks) do
    ids[n] = seated.id
  end
  if #ids == 0 then
    redis.call('HDEL', KEY.seats, process)
  else
    redis.call('HSET', KEY.seats, process, table.concat(ids, ' '))
  end
end

-- The suspects that run in a process or are on their way to it. Drops the entries of all others.
local function seated_in(process)
  local found, has_stale = {}, false
  for id in string.gmatch(redis.call('HGET', KEY.seats, process) or '', '%S+') do
    local task =
      HMGET(KEY.task(id), TASK.state, TASK.withheld_by, TASK.seat, TASK.lost_attempts, TASK.lost_alone, TASK.started_at)
    local is_live = task.state == 'running' or task.state == 'ready' and not task.withheld_by
    if is_live and is_suspect(task) and seat_of(task) == process then
      found[#found + 1] = task
      found[#found].id = id
    else
      has_stale = true
    end
  end
  if has_stale then write_seats(process, found) end
  return found
end

local function has_turn_before(other, task)
  if is_listed_in(path_of(task), other.id, ' ') then return false end
  local lost = math.max(tonumber(other.lost_attempts), tonumber(task.lost_attempts))
  return now < other.started_at + TURN_MS * TURN_GROWTH ^ (lost - SUSPECT_LOSSES)
end

-- `is_claim`: suspects that are only on their way do not count.
local function has_room(process, id, task, is_claim)
  for _, other in ipairs(seated_in(process)) do
    local is_running = other.state == 'running'
    if other.id ~= id and (is_running and has_turn_before(other, task) or not is_running and not is_claim) then
      return false
    end
  end
  return true
end

-- -> the other suspects of the process
local function take_seat(id, task, process, instance)
  local others = {}
  for _, other in ipairs(seated_in(process)) do
    if other.id ~= id then others[#others + 1] = other end
  end
  task.seat = process .. ' ' .. instance .. ' ' .. NOW
  redis.call('HSET', KEY.task(id), TASK.seat, task.seat)
  write_seats(process, { { id = id }, unpack(others) })
  lazy.gates.check_later(SUSPECTS)
  return others
end

-- The agents of a task's capability, by name. Read once per call. -> { { name, instance, process, load }, ... }
local agents_by_query = {}
local function agents_for(task)
  local count = task.assigned_to and MAX_OFFERS or MAX_COMPARED
  local query = task.capability .. ' ' .. count
  if not agents_by_query[query] then
    agents_by_query[query] = { unpack(lazy.agents.offering(task.capability, count)) }
    table.sort(agents_by_query[query], function(a, b) return a.name < b.name end)
  end
  return agents_by_query[query]
end

-- The best agent whose process has room. The process of the previous seat counts as full.
-- -> the agent and its rank | nil
local function choose(id, task)
  return lazy.agents.choose(agents_for(task), id, task, function(agent)
    agent.process = agent.process or process_of(agent.instance)
    agent.load = agent.load or redis.call('SCARD', KEY.held(agent.instance)) / agent.capacity
    return has_room(agent.process, id, task) and agent.load + (agent.process == seat_of(task) and 1 or 0) or nil
  end)
end

-- Orders the suspects at the gate, each given as { task, position in the lists of the gate }.
-- A supervisor such as Kubernetes waits longer after each crash, so the suspect with the fewest losses goes first, and
-- healthy tasks finish before the next crash. Of two that were lost as suspects equally often, the later to start is the
-- likelier cause. It goes first, so that it reaches the limit of losses before a long task or a parent does.
local function goes_before(a, b)
  local lost_a, lost_b = tonumber(a.task.lost_attempts) or 0, tonumber(b.task.lost_attempts) or 0
  if lost_a ~= lost_b then return lost_a < lost_b end
  local started_a, started_b = tonumber(a.task.started_at) or 0, tonumber(b.task.started_at) or 0
  if lost_a > SUSPECT_LOSSES and started_a ~= started_b then return started_a > started_b end
  return a.position < b.position
end

local function may_publish(id, task) return not is_suspect(task) or choose(id, task) ~= nil end

-- Seats a suspect that is about to be published, or withholds it.
-- -> whether it may be published; and the agent in whose list it waits, unless it takes its usual one
local function invite(id, task)
  if not is_suspect(task) then return true end
  local agent = choose(id, task)
  if not agent then
    lazy.gates.withhold(id, task, SUSPECTS)
    return false
  end
  take_seat(id, task, agent.process, agent.instance)
  -- A manager serves a bus-only agent from the usual list.
  return true, not task.assigned_to and not is_bus_only(agent.instance) and agent.name or nil
end

local function may_start(id, task, instance) return has_room(process_of(instance), id, task, true) end

-- Call it for a suspect that starts.
local function started(id, task, instance)
  local is_alone = is_suspect(task)
  for _, other in ipairs(take_seat(id, task, process_of(instance), instance)) do
    if other.state == 'running' then
      is_alone = false
      redis.call('HDEL', KEY.task(other.id), TASK.alone_in)
    end
  end
  redis.call('HSET', KEY.task(id), TASK.alone_in, is_alone and task.attempt + 1 or 0)
end

-- The registry may already have deregistered or replaced a lost instance. An HTTP agent cannot claim unregistered.
local function was_registered(instance)
  return is_http_agent(instance)
    or redis.call('HEXISTS', KEY.owners, instance) == 1
    or redis.call('HEXISTS', KEY.agents, string.match(instance, '^(.*)%-%w+$') or '') == 1
end

-- Records a loss that `task.lost_attempts` already includes. Only the loss of a registered agent makes a suspect, since
-- only such agents have seats.
local function record_loss(id, task)
  local key = KEY.task(id)
  if tonumber(task.lost_attempts) < SUSPECT_LOSSES then
    task.lost_alone = nil
    redis.call('HDEL', key, TASK.lost_alone)
  elseif task.lost_alone or was_registered(task.holder) then
    task.lost_alone = redis.call('HINCRBY', key, TASK.lost_alone, task.alone_in == task.attempt and 1 or 0)
  end
end

-- -> the suspects among these tasks, separated by spaces
local function among(ids)
  local found = {}
  for _, id in ipairs(ids) do
    local task = HMGET(KEY.task(id), TASK.lost_attempts, TASK.lost_alone)
    if is_suspect(task) then found[#found + 1] = id end
  end
  return table.concat(found, ' ')
end

-- A suspect also runs beside tasks that are no suspects yet. If one of those turns out to crash its agents, the suspect
-- gets the shared losses back. A few such tasks in a row would otherwise kill any long task.
local function record_company(id, task, blamed)
  if blamed == '' then return end
  task.lost_beside = task.lost_attempts and task.lost_beside and task.lost_beside .. ' ' .. blamed or blamed
  redis.call('HSET', KEY.task(id), TASK.lost_beside, task.lost_beside)
end

-- Its ancestors were waiting for it. They are cleared if it has also crashed without them, except for one loss.
local function forgive_ancestors(task)
  if (tonumber(task.lost_alone) or 0) == 0 then return end
  for other in string.gmatch((task.ancestors or '') .. ' ' .. (task.parent or ''), '%S+') do
    local key = KEY.task(other)
    local ancestor = HMGET(key, TASK.finished_at, TASK.lost_attempts)
    if not ancestor.finished_at and (tonumber(ancestor.lost_attempts) or 0) > 1 then
      redis.call('HSET', key, TASK.lost_attempts, 1)
    end
  end
end

local function forgive_company(id, task)
  forgive_ancestors(task)
  redis.call('HDEL', KEY.task(id), TASK.lost_beside)
  for other in string.gmatch(task.lost_beside or '', '%S+') do
    local key = KEY.task(other)
    local suspect = HMGET(key, TASK.finished_at, TASK.lost_attempts, TASK.lost_alone)
    if not suspect.finished_at and (tonumber(suspect.lost_attempts) or 0) > SUSPECT_LOSSES then
      redis.call('HINCRBY', key, TASK.lost_attempts, -1)
      if (tonumber(suspect.lost_alone) or 0) > 0 then redis.call('HINCRBY', key, TASK.lost_alone, -1) end
    end
  end
end

-- The suspects among the tasks that this call reclaims, from before it has counted a loss.
local blamed

-- -> for a task that dies of this loss: advice for its error | nil
local function record_lost(id, task, ids, lost, is_last)
  blamed = blamed or among(ids)
  if not is_suspect(task) then record_company(id, task, blamed) end
  task.lost_attempts = lost
  record_loss(id, task)
  if not is_last then return nil end
  forgive_company(id, task)
  if (task.lost_alone or 0) == 0 then return nil end
  return ' In '
    .. task.lost_alone
    .. ' of these attempts it was the only suspect on its agent, so it probably causes '
    .. 'the crashes. Check the log and the memory limit of that agent, and fix the handler or the input before a replay.'
end

-- Frees the seats of suspects that have left, and of those that wait for an agent that is gone, or while another is free.
local function review()
  local processes = redis.call('HRANDFIELD', KEY.seats, MAX_REVIEWED)
  table.sort(processes)
  for _, process in ipairs(processes) do
    for _, seated in ipairs(seated_in(process)) do
      local _, instance, since = seat_of(seated)
      if seated.state == 'ready' and now >= since + MOVE_MS then
        local task = read_task(seated.id)
        local _, rank = choose(seated.id, task)
        if lazy.agents.unavailability(instance, 'choice') or rank and rank < 1 then
          lazy.gates.withhold(seated.id, task, SUSPECTS)
        end
      end
    end
  end
end

return {
  goes_before = goes_before,
  may_publish = may_publish,
  invite = invite,
  may_start = may_start,
  started = started,
  record_lost = record_lost,
  review = review,
  has_seats = function() return redis.call('EXISTS', KEY.seats) == 1 end,
}
