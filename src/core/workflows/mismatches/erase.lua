#!lua flags=allow-oom
-- Deletes the mismatches of a tenant's workflows of one type.
--
-- ARGV[3..]: type, tenant

-- @include common

local type, tenant = unpack(ARGV, 3, 4)
for _, id in ipairs(redis.call('ZRANGE', KEY.mismatchedWorkflows(type), 0, -1)) do
  if redis.call('HGET', KEY.mismatchDetails(type), 'tenant ' .. id) == tenant then forget(type, id) end
end
if redis.call('EXISTS', KEY.mismatchedWorkflows(type)) == 0 then redis.call('ZREM', KEY.mismatchedTypes, type) end
