-- The prelude of the mismatch scripts, after that of the workflow scripts.

-- @include core/runtime/workflows/common

local TYPES = PREFIX .. ':workflow-log:#mismatches'

local function workflows_key(type) return TYPES .. ':' .. type end
local function details_key(type) return PREFIX .. ':workflow-log:#mismatch-details:' .. type end

local function forget(type, id)
  redis.call('ZREM', workflows_key(type), id)
  redis.call('HDEL', details_key(type), 'behind ' .. id, 'unreached ' .. id, 'tenant ' .. id)
end
