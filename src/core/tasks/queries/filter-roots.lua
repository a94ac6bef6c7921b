#!lua flags=no-writes
-- Keeps the runs and standalone tasks that no handler submitted. A run is judged by its first task.
--
-- ARGV[4..]: ids from an index of runs
-- Reply: the ids of the roots

-- @include core/queue/task/prelude

local found = {}
for i = 4, #ARGV do
  local id = ARGV[i]
  local first = redis.call('LRANGE', KEY.members(id), 0, 0)[1]
  local task = HMGET(KEY.task(join(id, first or '')), TASK.state, TASK.parent, TASK.root)
  local run = split(id)
  if task.state and not task.parent and (task.root or run) == run then found[#found + 1] = id end
end
return found
