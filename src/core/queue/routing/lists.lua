-- The lists in which ready tasks wait without a message (pick-lists.ts). A lazy module, used as lazy.lists.
--
-- No message wakes the agent of a listed task, so the store notifies it: of a new entry if it has a free slot, and of the
-- waiting ones when it frees a slot (serve-lists.lua). A notice may be lost, so agents also count their lists regularly.

-- @include core/queue/task/common

-- The interval at which a manager serves each list in KEY.routes.
local CHECK_MS = 250
-- The maximum number of agents that are read if a sample has no free one.
local MAX_OFFERS = 1000
-- Keeps the order of the entries of one ms. A score has the precision for it.
local TIE = 1 / 64

-- By list and band: the score of its last entry | false.
local tails = {}
-- The lists that this call has added to, as { name, entries = { { id, task, band, is_first }, ... } }: in order, and by name.
local changed, changed_by_name = {}, {}

local function read_tail(list, band)
  local least, greatest = band_range(band)
  local _, score =
    unpack(redis.call('ZRANGE', KEY.pickList(list), greatest, least, 'BYSCORE', 'REV', 'LIMIT', '0', '1', 'WITHSCORES'))
  return tonumber(score) or false
end

-- Lists a task, in place of any other entry. Unless it `is_last`, it takes the position of its age.
-- -> its score for KEY.ready (deliver/rules/outbox.ts)
local function enter(id, task, list, is_started, is_last)
  if task.listed_in then redis.call('ZREM', KEY.pickList(task.listed_in), id) end
  local band = pick_band(task.priority, is_started)
  local part = list .. ' ' .. digits(band)
  if tails[part] == nil then tails[part] = read_tail(list, band) end
  local tail, score = tails[part], band + task.ready_at
  if tail and (is_last or math.floor(tail) == score) then score = math.max(score, tail + TIE) end
  tails[part] = math.max(score, tail or 0)
  task.listed_in = list
  redis.call('ZADD', KEY.pickList(list), score % 1 == 0 and digits(score) or string.format('%.17g', score), id)
  redis.call('HSET', KEY.task(id), TASK.listed_in, list)
  if not changed_by_name[list] then
    changed_by_name[list] = { name = list, entries = {} }
    table.insert(changed, changed_by_name[list])
  end
  table.insert(changed_by_name[list].entries, { id = id, task = task, band = band, is_first = not tail })
  -- Until the first entry of a band is checked, agents may not know of it, and no less urgent task is assigned.
  return digits(now + (tail and READY_CHECK_MS or DISPATCH_MS)) .. '.5'
end

local is_woken = {}
local function wake(instance)
  if not is_woken[instance] then notify(instance, '{"kind":"picks"}') end
  is_woken[instance] = true
end

-- The best agent with a free slot for a listed task. `is_thorough`: a large fleet is not only sampled.
local function free_agent(id, task, is_thorough, passed)
  local sample = lazy.agents.offering(task.capability)
  local agent = lazy.balance.free_agent(id, task, sample, passed)
  if agent or not is_thorough or #sample < lazy.agents.SAMPLE then return agent end
  return lazy.balance.free_agent(id, task, lazy.agents.offering(task.capability, MAX_OFFERS), passed)
end

local function check_later(list) redis.call('ZADD', KEY.routes, 'NX', digits(now + CHECK_MS), list) end

local function wake_owner(list)
  local name = owner_of(list)
  local instance = string.match(redis.call('HGET', KEY.agents, name) or '', '"instance":"([^"]+)"')
  if instance and is_bus_only(instance) then return check_later(list) end
  if instance then wake(instance) end
  if not instance or is_http_agent(instance) then wake(replicas_of(name)) end
end

local function wake_all(list, capability)
  for _, agent in ipairs(lazy.agents.offering(capability, MAX_OFFERS)) do
    if lazy.agents.fits(agent.instance, list) then wake(agent.instance) end
  end
end

-- Notifies an agent for each new entry, while there are free slots. All agents learn of a band that was empty if one of
-- its entries finds no slot or is P0, because that must go ahead of the work that they know.
local function offer(list, entries)
  local has_room, is_unknown = true, {}
  if redis.call('EXISTS', KEY.pickList(list)) == 1 then check_later(list) end
  for _, entry in ipairs(entries) do
    local task, band = entry.task, entry.band
    is_unknown[band] = is_unknown[band] or entry.is_first
    if task.listed_in == list then
      local agent = (has_room or is_unknown[band]) and free_agent(entry.id, task, is_unknown[band])
      has_room = agent
      if agent then
        wake(agent.instance)
        lazy.balance.occupy(agent)
      end
      if is_unknown[band] and (not agent or task.priority == '0') then
        wake_all(list, task.capability)
        is_unknown[band] = false
      end
    end
  end
end

-- Messages, assignments and notices reach an agent in any order. If a call makes several classes ready, the tasks that
-- compete for a free slot are therefore listed, so that the agent sees all of them at once. An agent without an opening
-- wants new tasks from queues, which is safe unless some are listed.
local function list_competitors()
  local has_entries = #changed > 0
  for _, described in ipairs(placed.tasks) do
    local id = described.id
    local task = described[10] == '' and read_task(id)
    local is_waiting = task and task.state == 'ready' and not is_of_managers(task)
    local agent = is_waiting and free_agent(id, task)
    local picks = agent and not is_bus_only(agent.instance)
    if picks and (has_entries or redis.call('HEXISTS', KEY.openings(task.capability), agent.name) == 1) then
      redis.call('ZADD', KEY.ready(task.priority), enter(id, task, list_of(id, task), false, true), id)
      described[10] = 'listed'
    end
  end
end

-- Notifies agents of the entries that this call has added. flush_notices calls it.
local function announce()
  if placed.is_mixed then list_competitors() end
  for _, list in ipairs(changed) do
    if owner_of(list.name) then
      wake_owner(list.name)
    else
      offer(list.name, list.entries)
    end
  end
  changed, changed_by_name = {}, {}
end

-- The lists of the capabilities and routes that an agent may pick from. `offers(capability)`: whether it takes that.
local function shared_lists(instance, offers)
  local found = {}
  for _, list in ipairs(redis.call('ZRANGE', KEY.routes, 0, -1)) do
    if not owner_of(list) and offers(decode_route(list) or list) and lazy.agents.fits(instance, list) then
      found[#found + 1] = list
    end
  end
  table.sort(found)
  return found
end

-- All lists of an agent. A replica has two of its own: that of the id which it shares, and that of its record.
local function lists_of(instance, agent, capabilities)
  local is_offered = {}
  for _, capability in ipairs(capabilities) do
    is_offered[capability] = true
  end
  local found, name =
    shared_lists(instance, function(capability) return is_offered[capability] end), lazy.agents.name_of(instance)
  table.insert(found, 1, own_list(agent))
  if name and name ~= agent then table.insert(found, 2, own_list(name)) end
  return found
end

return {
  CHECK_MS = CHECK_MS,
  enter = enter,
  announce = announce,
  wake = wake,
  free_agent = free_agent,
  shared_lists = shared_lists,
  lists_of = lists_of,
}
