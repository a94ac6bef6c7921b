-- Records that a workflow had mismatches, and drops what is too old or beyond the bounds.
--
-- ARGV[3..]: how long it is kept in ms, maximum number of types, maximum number of workflows per type, type, id,
--   then pairs of a detail ("behind", "unreached" or "tenant") and its value

-- @include core/workflows/histories/common
-- @include common

local kept_ms, max_types, max_workflows, type, id = unpack(ARGV, 3, 7)
local workflows, details = KEY.mismatchedWorkflows(type), KEY.mismatchDetails(type)
redis.call('ZADD', KEY.mismatchedTypes, now, type)
redis.call('ZADD', workflows, now, id)
for i = 8, #ARGV, 2 do
  local detail, value = ARGV[i], ARGV[i + 1]
  redis.call('HSETNX', details, detail .. ' ' .. id, value)
end

-- The oldest members of an index that must go.
local function surplus(index, max)
  local count = math.max(redis.call('ZCOUNT', index, '-inf', now - kept_ms), redis.call('ZCARD', index) - max)
  return count > 0 and redis.call('ZRANGE', index, 0, count - 1) or {}
end
for _, old in ipairs(surplus(workflows, max_workflows)) do
  forget(type, old)
end
for _, old in ipairs(surplus(KEY.mismatchedTypes, max_types)) do
  redis.call('ZREM', KEY.mismatchedTypes, old)
  redis.call('UNLINK', KEY.mismatchedWorkflows(old), KEY.mismatchDetails(old))
end
for _, key in ipairs({ KEY.mismatchedTypes, workflows, details }) do
  redis.call('PEXPIRE', key, kept_ms)
end
