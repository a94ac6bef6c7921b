-- The prelude of the mismatch scripts, after that of the workflow scripts.

-- @include core/workflows/histories/common

local function forget(type, id)
  redis.call('ZREM', KEY.mismatchedWorkflows(type), id)
  redis.call('HDEL', KEY.mismatchDetails(type), 'behind ' .. id, 'unreached ' .. id, 'tenant ' .. id)
end
