-- Decides how many tasks of a limit may be ready together. Part of the module lazy.limits.
--
-- A ready task has an invitation: its message is published, but it holds no slot and has spent no token. An invitation
-- counts against later tasks on the same route, which the same agents would take after it. It counts against other
-- routes only briefly, so that busy or absent agents do not block a limit that they share. Against a lower class, it
-- also counts while an agent has a free slot for its task, and is merely slow to take it.

-- @include core/queue/task/common
-- @include hash-writes
-- @include capacity

-- How long an invitation counts against other routes. Four times as long after each refused claim, so that a task
-- eventually finds a free agent and room at the same time.
local HOLD_MS, MAX_REFUSALS = 250, 4
-- How long after its rescue a task keeps its slots from other routes. HOLD_MS would not do: the dispatcher looks for a
-- free agent for over a second before it queues such a task, and all tasks of the lost agent arrive together.
local RESCUE_HOLD_MS = 4000
-- An agent with a free slot that has not taken a task within this time is not going to.
local SLOW_AGENT_MS = 10000
-- The invitations per route are twice the agents' slots, within these bounds. Later tasks stay in the wait queue, where
-- another tenant's task can overtake them.
local MIN_WINDOW, DEFAULT_WINDOW, MAX_WINDOW = 4, 16, 64
-- The bounds of the interval at which a manager checks old invitations: see drop_void_invitations.
local MIN_RECHECK_MS, MAX_RECHECK_MS = 1000, 60000
-- How many agents are read of a capability that has more than MAX_WINDOW.
local OFFER_SAMPLE = 8

-- The routes under which a limit holds a slot for a handler that has lent it (lending.lua).
local ASKED, KEPT = '#back', '#lent'

-- A route is a class and the queue that the task's message takes: '2#review', or '2#review@ann' for an agent's inbox.
-- Tasks with tags or a release wait for other agents: '2#review?gpu;a1f3'.
local function queue_name(task)
  local needs = (task.requires or task.release) and '?' .. (task.requires or '') .. ';' .. (task.release or '')
  return '#' .. task.capability .. (task.assigned_to and '@' .. task.assigned_to or '') .. (needs or '')
end
local function route_of(task) return task.priority .. queue_name(task) end

-- Whether a pause or a breaker stops a task, so that holding capacity for it would be a waste. Read once per call.
local stopped = {}
local function is_held_back(id)
  if stopped[id] == nil then
    local task = HMGET(KEY.task(id), TASK.capability, TASK.limit)
    stopped[id] = task.capability and has_gates() and lazy.gates.blocking_start(id, read_task(id)) ~= nil
    for _, use in ipairs(uses_of(task.limit or '')) do
      stopped[id] = stopped[id] or read_limit(use.key).paused_until > now
    end
  end
  return stopped[id]
end

-- Whether an agent that may take a ready task has a free slot. Read once per call.
local takeable = {}
local function has_free_agent(id)
  if takeable[id] == nil then
    local task = read_task(id)
    local function load_at(agent) return redis.call('SCARD', KEY.held(agent.instance)) < agent.capacity and 0 or nil end
    takeable[id] = task.state == 'ready'
      and not is_held_back(id)
      and lazy.agents.choose(lazy.agents.offering(task.capability), id, task, load_at) ~= nil
  end
  return takeable[id]
end

-- -> id -> { weight, since, ends, route }. Read once per call.
local invitations = {}
local function invitations_of(key)
  if not invitations[key] then
    local stored, found = redis.call('HGETALL', KEY.invitations(key)), {}
    for i = 1, #stored, 2 do
      local weight, since, ends, route = string.match(stored[i + 1], '^(%S+) (%S+) (%S+) (%S+)$')
      found[stored[i]] = { weight = tonumber(weight), since = tonumber(since), ends = tonumber(ends), route = route }
    end
    invitations[key] = found
  end
  return invitations[key]
end

-- Adds an invitation to a tally, if it counts against the tally's route.
local function count_in(tally, id, invitation)
  local ends = invitation.ends
  local is_extended = ends > math.max(now, invitation.since + MIN_RECHECK_MS)
  if is_extended and is_held_back(id) then ends = now end
  local class = tonumber(string.match(invitation.route, '^%d') or tally.class)
  -- P0 does not wait for the agents of a lower class.
  if tally.class == 0 and class > 0 then ends = math.min(ends, invitation.since + HOLD_MS) end
  local is_overtaken = class < tally.class and ends <= now and now < invitation.since + SLOW_AGENT_MS
  if is_overtaken and has_free_agent(id) then ends = now + HOLD_MS end
  if invitation.route == tally.route then
    tally.own = tally.own + 1
    if invitation.since > tally.newest then tally.newest = invitation.since end
  elseif ends <= now then
    return
  else
    tally.changes_at = math.min(tally.changes_at, ends, now + MIN_RECHECK_MS)
  end
  tally.slots, tally.tokens = tally.slots + 1, tally.tokens + invitation.weight
end

-- The invitations that count against a task on `route`, or on any route. Tasks without an invitation share a tally, so
-- that a batch does not count the window once per task.
local tallies = {}
local function tally_for(key, id, route, class)
  local all = invitations_of(key)
  local shared, name = not all[id] and tallies[key] or {}, route or class
  if not shared[name] then
    local tally = { route = route, class = class, slots = 0, tokens = 0, own = 0, newest = 0, changes_at = math.huge }
    for other, invitation in pairs(all) do
      if other ~= id then count_in(tally, other, invitation) end
    end
    shared[name] = tally
    if not all[id] then tallies[key] = shared end
  end
  return shared[name]
end

local function add_invitation(key, id, weight, ends, route)
  local all, invitation = invitations_of(key), { weight = weight, since = now, ends = ends, route = route }
  if all[id] then tallies[key] = nil end
  all[id] = invitation
  for _, tally in pairs(tallies[key] or {}) do
    count_in(tally, id, invitation)
  end
  change_hash(KEY.invitations(key), { [id] = table.concat({ digits(weight), NOW, digits(ends), route }, ' ') })
end

-- -> whether the task had an invitation
local function withdraw_invitation(key, id)
  local all = invitations[key]
  if all then
    if not all[id] then return false end
    all[id], tallies[key] = nil, nil
    change_hash(KEY.invitations(key), { [id] = false })
  elseif redis.call('HDEL', KEY.invitations(key), id) == 0 then
    return false
  end
  if key ~= admitting then freed[#freed + 1] = key end
  return true
end

local windows = {}
local function window_of(capability)
  if not windows[capability] then
    local key = KEY.offers(capability)
    local count, slots = redis.call('HLEN', key), 0
    local offers = redis.call('HRANDFIELD', key, count <= MAX_WINDOW and MAX_WINDOW or OFFER_SAMPLE, 'WITHVALUES')
    for i = 2, #offers, 2 do
      slots = slots + decode_offer(offers[i])
    end
    local window = math.max(MIN_WINDOW, math.min(2 * math.max(slots, count), MAX_WINDOW))
    windows[capability] = count == 0 and DEFAULT_WINDOW or window
  end
  return windows[capability]
end

-- The capacity that the limit keeps for a task other than `id`, see lanes.lua.
local function kept_for_another(limit, id)
  return limit.kept and limit.kept.id ~= id and limit.kept.ends > now and not is_held_back(limit.kept.id) and limit.kept
end

-- The task's lender, if the limit keeps a slot for that lender and its borrowers.
local function lender_at(key, task)
  local kept = task.lender and invitations_of(key)[task.lender]
  return kept and kept.route == KEPT and task.lender
end

-- What a limit has promised to other tasks than this one. Without `route`, only what counts against all routes.
-- -> slots, tokens, how many of the slots are on the route, and the ms until that may have changed by itself
local function promised(key, id, task, route)
  local tally = tally_for(key, lender_at(key, task) or id, route, tonumber(task.priority))
  local slots, tokens, own, newest, changes_at = tally.slots, tally.tokens, tally.own, tally.newest, tally.changes_at
  if own > 0 then
    changes_at = math.min(changes_at, now + math.max(MIN_RECHECK_MS, math.min(3 * (now - newest), MAX_RECHECK_MS)))
  end
  -- The task for which capacity is kept may be waiting for what a borrower's lender holds.
  local kept = kept_for_another(read_limit(key), id)
  if kept and not (task.lender and redis.call('HGET', KEY.task(task.lender), TASK.state) == 'running') then
    slots, tokens, changes_at = slots + 1, tokens + kept.weight, math.min(changes_at, kept.ends, now + MIN_RECHECK_MS)
  end
  return slots, tokens, own, changes_at - now
end

local function ms_until_room_on(route, key, id, task)
  local wait, free = ms_until_slot(key)
  local limit = read_limit(key)
  if wait or not (limit.concurrency or limit.tokens) then return wait end
  local slots, tokens, own, changes_in = promised(key, id, task, route)
  if slots >= free or own >= MIN_WINDOW and own >= window_of(task.capability) then return changes_in end
  local weight = weight_at(task, key)
  wait = ms_until_tokens(limit, weight)
  if not limit.tokens or weight == 0 or tokens == 0 then return wait end
  local for_all = tokens + weight > limit.burst and math.huge or ms_until_tokens(limit, tokens + weight)
  return for_all and math.max(wait or 0, math.min(changes_in, for_all)) or nil
end

-- -> nil: the task may be invited now | 0: it must wait until a slot is freed | ms after which to check again
local function ms_until_room(key, id, task) return ms_until_room_on(route_of(task), key, id, task) end

-- The same, as if the task's agents had taken all older invitations.
local function ms_until_shared_room(key, id, task) return ms_until_room_on(nil, key, id, task) end

-- Called for a task that has room at all its limits, and is about to become ready.
local function invite(id, task)
  local ends = now + HOLD_MS * 4 ^ math.min(tonumber(task.refusals) or 0, MAX_REFUSALS)
  local slot_ends = task.rescued_at and math.max(ends, task.rescued_at + RESCUE_HOLD_MS) or ends
  for _, use in ipairs(uses_of(task.limit)) do
    local limit = read_limit(use.key)
    if lender_at(use.key, task) then withdraw_invitation(use.key, task.lender) end
    if limit.concurrency or limit.tokens then
      add_invitation(use.key, id, weight_at(task, use.key), limit.concurrency and slot_ends or ends, route_of(task))
    end
  end
end
