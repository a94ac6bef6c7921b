-- Chooses the class that a limit serves next, so that none starves. Part of the module lazy.limits. The rule and its bound
-- are those of nextClass in tasks/rules/class-order.ts.
local WEIGHTS, P0_RUN = { 10, 20, 40 }, 16

-- `stored`: the field LIMIT.class_order. `waits`: by class, whether it has a task.
-- -> the class, and the value of the field once it has been served | false
local function next_class(stored, waits)
  local first, count = nil, 0
  for class = 3, 0, -1 do
    if waits[class] then
      first, count = class, count + 1
    end
  end
  if count <= 1 then return first, false end
  local p1, p2, p3, p0_run, owed = string.match(stored or '0 0 0 0 ', '^(%d+) (%d+) (%d+) (%d+) (%d*)$')
  owed = string.gsub(owed, '%d', function(class) return not waits[tonumber(class)] and '' end)
  local lower = tonumber(string.sub(owed, 1, 1)) or waits[1] and 1 or waits[2] and 2 or 3
  local chosen = waits[0] and tonumber(p0_run) < P0_RUN and 0 or lower
  owed = string.gsub(owed, chosen, '')
  local passed = { p1, p2, p3 }
  for class = 1, 3 do
    passed[class] = waits[class] and class ~= chosen and passed[class] + (chosen < class and 1 or 0) or 0
    if passed[class] >= WEIGHTS[class] and not string.find(owed, class) then owed = owed .. class end
  end
  return chosen, table.concat({ passed[1], passed[2], passed[3], chosen == 0 and p0_run + 1 or 0, owed }, ' ')
end
