#!lua flags=allow-oom
-- Corrects the entries of tasks in the backlog index.
--
-- ARGV[4..]: the group in which they were found | '', then their ids

-- @include core/queue/task/prelude

local found_in = ARGV[4]
for i = 5, #ARGV do
  local id = ARGV[i]
  local group, task = lazy.backlog.update(id)
  local belongs = group and (found_in == group or found_in == '~' .. (task.tenant or ''))
  if found_in ~= '' and not belongs then lazy.backlog.remove(found_in, id) end
end
return 1
