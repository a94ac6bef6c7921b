#!lua flags=allow-oom
-- Adds tasks to the indexes by root, label and tenant, and removes runs that no longer exist.
--
-- ARGV[4..], per task or run:
--   id
--   its indexes, as run-indexes.lua reads them | '': only remove it if it is gone
-- Reply: the number of tasks that were missing from an index

-- @include core/queue/task/prelude
-- @include core/queue/task/run-indexes

local added = 0
for i = 4, #ARGV, 2 do
  local id, names = ARGV[i], ARGV[i + 1]
  local task = HMGET(KEY.task(id), TASK.state, TASK.in_run)
  local run = task.in_run and split(id) or id
  local at = redis.call('ZSCORE', KEY.runs, run)
  if task.state and at then
    if index_run(run, at, names) then added = added + 1 end
  elseif not task.state and not at then
    unindex_run(run)
  end
end
return added
