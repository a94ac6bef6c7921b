#!lua flags=no-writes
-- Filters tasks by state, capability, parent and tenant, without reading their other fields.
--
-- ARGV[4..]:
--   states: ',ready,dead,' | '': any
--   capability | '': any
--   parent | '#none' | '': any
--   tenant | '': any
--   a tenant that it must not have | ''
--   task ids
-- Reply: the 1-based positions of the matching ids

-- @include core/queue/task/prelude

local states, capability, parent, tenant, except_tenant = unpack(ARGV, 4, 8)
local found = {}
for i = 9, #ARGV do
  local id = ARGV[i]
  local task = HMGET(KEY.task(id), TASK.state, TASK.capability, TASK.parent, TASK.tenant)
  if
    task.state
    and (states == '' or is_listed_in(states, task.state, ','))
    and (capability == '' or task.capability == capability)
    and (parent == '' or (task.parent or '#none') == parent)
    and (tenant == '' or task.tenant == tenant)
    and task.tenant ~= except_tenant
  then
    found[#found + 1] = i - 8
  end
end
return found
