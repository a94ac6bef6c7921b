#!lua flags=no-writes
-- Filters tasks by state, capability and parent, without reading their other fields.
--
-- ARGV[4..]:
--   states: ',ready,dead,' | '': any
--   capability | '': any
--   parent | '#none' | '': any
--   task ids
-- Reply: the 1-based positions of the matching ids
local states, capability, parent = unpack(ARGV, 4, 6)
local found = {}
for i = 7, #ARGV do
  local task = HMGET(key_of('task', ARGV[i]), TASK.state, TASK.capability, TASK.parent)
  if task.state and (states == '' or string.find(states, ',' .. task.state .. ',', 1, true))
    and (capability == '' or task.capability == capability) and (parent == '' or (task.parent or '#none') == parent) then
    found[#found + 1] = i - 6
  end
end
return found
