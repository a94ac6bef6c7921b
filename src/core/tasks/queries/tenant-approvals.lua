#!lua flags=no-writes
-- Finds the entries of `approvals` that some tasks have, if they belong to a tenant.
--
-- ARGV[4..]: tenant, task ids
-- Reply: the entries

-- @include core/queue/task/prelude

local tenant = ARGV[4]
local entries = {}
for i = 5, #ARGV do
  local id = ARGV[i]
  local task = HMGET(KEY.task(id), TASK.tenant, TASK.approval)
  if task.tenant == tenant and (tonumber(task.approval) or 0) > 0 then
    entries[#entries + 1] = encode_approval(id, task.approval)
  end
end
return entries
