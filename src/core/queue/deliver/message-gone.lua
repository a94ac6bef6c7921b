#!lua flags=allow-oom
-- Finds another place for a task whose message has left its queue without a claim, or has found no queue. A task whose
-- agent is absent or busy waits in that agent's list. A relay publishes any other again.
--
-- ARGV[4]: id
-- Reply: 0

-- @include core/queue/task/prelude

local id = ARGV[4]
redis.call('HDEL', KEY.task(id), TASK.queued_for)
local task = read_task(id)
if task.state ~= 'ready' or task.listed_in then return 0 end
if task.assigned_to then
  place_ready(id, task, {}, 'gone')
else
  redis.call('ZADD', KEY.ready(task.priority), 'XX', NOW, id)
end
policies.flush()
flush_notices()
return 0
