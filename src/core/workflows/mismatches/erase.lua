#!lua flags=allow-oom
-- Deletes the mismatches of a workflow.
--
-- ARGV[3..]: type, id

-- @include common

local type, id = unpack(ARGV, 3, 4)
forget(type, id)
if redis.call('EXISTS', KEY.mismatchedWorkflows(type)) == 0 then redis.call('ZREM', KEY.mismatchedTypes, type) end
