-- Counts the tasks in the pick lists of an agent (routing/pick-lists.ts).
--
-- ARGV[4..]: agent, its instance | '', capabilities
-- Reply: {} if the lists are empty | {started tasks by class}, {addressed tasks by class}, {capabilities with tasks}

-- @include core/queue/task/prelude

local agent, holder = unpack(ARGV, 4, 5)
local requested = { unpack(ARGV, 6) }
local own, ROUTES = KEY.pickList('@' .. agent), KEY.routes
local keys = { own, ROUTES }
for _, capability in ipairs(requested) do
  keys[#keys + 1] = KEY.pickList(capability)
end
if redis.call('EXISTS', unpack(keys)) == 0 then return {} end

local function count(key, class, is_started)
  local band = pick_band(class, is_started)
  return redis.call('ZCOUNT', key, digits(band), digits(band + now))
end

local started, addressed = { 0, 0, 0, 0 }, { 0, 0, 0, 0 }
-- `has_new`: the list also has tasks that have not started. -> whether it has a task
local function add(key, has_new)
  local total = 0
  for class = 0, 3 do
    local old, new = count(key, class, true), has_new and count(key, class, false) or 0
    started[class + 1], total = started[class + 1] + old, total + old + new
    addressed[class + 1] = addressed[class + 1] + new + (key == own and old or 0)
  end
  return total > 0
end

if redis.call('EXISTS', own) == 1 then add(own, true) end
local offered, has_tasks, capabilities = {}, {}, {}
for _, capability in ipairs(requested) do
  offered[capability] = true
  has_tasks[capability] = redis.call('EXISTS', KEY.pickList(capability)) == 1
    and not (has_releases() and lazy.routes.is_superseded(holder, capability))
    and add(KEY.pickList(capability))
end
if redis.call('EXISTS', ROUTES) == 1 then
  for _, route in ipairs(lazy.routes.routes_for(holder, offered)) do
    if add(KEY.pickList(route), true) then has_tasks[decode_route(route)] = true end
  end
end
for _, capability in ipairs(requested) do
  if has_tasks[capability] then capabilities[#capabilities + 1] = capability end
end
return { started, addressed, capabilities }
