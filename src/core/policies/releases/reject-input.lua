-- Records that the release of a task's agent does not accept its input, if another release may.
--
-- ARGV[4..]: id, token
-- Reply: 1: the agent must decline the task | 0: it must run the task, or the token is stale

-- @include core/queue/task/prelude

local id, token = unpack(ARGV, 4, 5)
local task = read_task(id)
if task.state ~= 'running' or task.token ~= token or task.release or task.assigned_to then return 0 end
local release = lazy.routes.traits_of(task.holder).release
if not release then return 0 end
local rejected_by = task.rejected_by or ','
if not is_listed_in(rejected_by, release, ',') then task.rejected_by = rejected_by .. release .. ',' end
if
  not lazy.routes.standing_of({ capability = task.capability, tags = task.requires, rejected_by = task.rejected_by }).is_served
then
  local accepting = lazy.routes.accepting_release(task)
  if not accepting then return 0 end
  lazy.pins.set(id, task, accepting)
end
redis.call('HSET', KEY.task(id), TASK.rejected_by, task.rejected_by)
return 1
