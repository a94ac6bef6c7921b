-- Retires a dead task whose workflow is retrying the step with a new task. A retired task cannot be redriven.
--
-- Agents run this script and have no access to the dead-letter index. The index treats the dead letter as invalid
-- because of the marker on the task. The task is also re-added to `burying`, which retains its record until a manager
-- has recorded the retirement elsewhere.
--
-- ARGV[4..]: id, id of the workflow
-- Reply: {"retired"} | {"not_dead", state} | {"unknown"}

-- @include core/queue/task/prelude

local id, workflow = unpack(ARGV, 4, 5)
local key = KEY.task(id)
local task = HMGET(key, TASK.state, TASK.reason, TASK.retired_by)
if not task.state then return { 'unknown' } end
if task.state ~= 'dead' then return { 'not_dead', task.state } end
-- A task that ended because of a dependency has no dead letter.
if not task.retired_by and not ended_by_dependency(task.state, task.reason) then
  redis.call('HSET', key, TASK.retired_by, workflow)
  redis.call('ZADD', KEY.burying, now, id)
end
return { 'retired' }
