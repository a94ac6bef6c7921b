-- Counts the tasks in the pick lists of an agent (rules/pick-lists.ts).
--
-- ARGV[4..]: agent, capabilities
-- Reply: {} if the lists are empty | {started tasks by class}, {addressed tasks by class}, {capabilities with tasks}
local keys = { pick_list('@' .. ARGV[4]) }
for i = 5, #ARGV do keys[#keys + 1] = pick_list(ARGV[i]) end
if redis.call('EXISTS', unpack(keys)) == 0 then return {} end

local function count(key, class, is_started)
  local band = pick_band(class, is_started)
  return redis.call('ZCOUNT', key, digits(band), digits(band + now))
end

local started, addressed, capabilities = { 0, 0, 0, 0 }, { 0, 0, 0, 0 }, {}
for i, key in ipairs(keys) do
  local total = 0
  for class = 0, redis.call('EXISTS', key) == 1 and 3 or -1 do
    local found = count(key, class, true)
    started[class + 1], total = started[class + 1] + found, total + found
    if i == 1 then addressed[class + 1] = found + count(key, class, false) end
  end
  if i > 1 and total > 0 then capabilities[#capabilities + 1] = ARGV[i + 3] end
end
return { started, addressed, capabilities }
