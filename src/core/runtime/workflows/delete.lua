#!lua flags=allow-oom
-- Deletes a workflow.
--
-- ARGV[3..]: id, expected start time | ''

-- @include common

local id, started_at = unpack(ARGV, 3, 4)
local workflow = HMGET(workflow_key(id), WORKFLOW.started_at)
if started_at ~= '' and tonumber(started_at) ~= tonumber(workflow.started_at or '') then return 0 end
if workflow.started_at then redis.call('ZREM', LIST, place_of(id, workflow.started_at)) end
redis.call('UNLINK', workflow_key(id), log_key(id), once_key(id))
redis.call('ZREM', CHECKS, id)
redis.call('HDEL', UNDERWAY, id)
return 1
