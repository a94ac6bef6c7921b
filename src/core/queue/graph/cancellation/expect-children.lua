#!lua flags=allow-oom
-- Prepares a task that has never run for a child that another caller submits: its cancellation, whether earlier or
-- later, must cover that child.
--
-- ARGV[4]: id

-- @include core/queue/task/prelude
-- @include cancel-gate

local id = ARGV[4]
local task = read_task(id)
if not task.state or task.expects_children then return 0 end
redis.call('HSET', KEY.task(id), TASK.expects_children, 1)
task.expects_children = '1'
if task.state == 'cancelled' then cancel_descendants(id, task, '') end
return 0
