#!lua flags=allow-oom
-- Deletes a workflow.
--
-- ARGV[3..]: id, expected start time | ''

-- @include common

local id, started_at = unpack(ARGV, 3, 4)
local workflow = HMGET(KEY.workflow(id), WORKFLOW.started_at)
if started_at ~= '' and tonumber(started_at) ~= tonumber(workflow.started_at or '') then return 0 end
if workflow.started_at then redis.call('ZREM', KEY.workflows, place_of(id, workflow.started_at)) end
redis.call('UNLINK', KEY.workflow(id), KEY.workflowLog(id), KEY.workflowOnce(id))
redis.call('ZREM', KEY.workflowChecks, id)
redis.call('HDEL', KEY.workflowsUnderway, id)
return 1
