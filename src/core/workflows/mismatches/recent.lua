#!lua flags=no-writes
-- Counts the workflows with recent mismatches, by type.
--
-- ARGV[3]: how long a mismatch is recent, in ms
-- Reply, per type: {type, count, its latest workflow, the ms of that, its step behind | nil, its unreached step | nil}

-- @include core/workflows/histories/common
-- @include common

local recent_ms = ARGV[3]
local since, reply = string.format('(%.0f', now - recent_ms), {}
for _, type in ipairs(redis.call('ZRANGEBYSCORE', KEY.mismatchedTypes, since, '+inf')) do
  local count = redis.call('ZCOUNT', KEY.mismatchedWorkflows(type), since, '+inf')
  if count > 0 then
    local id, at = unpack(redis.call('ZREVRANGE', KEY.mismatchedWorkflows(type), 0, 0, 'WITHSCORES'))
    reply[#reply + 1] = {
      type,
      count,
      id,
      at,
      unpack(redis.call('HMGET', KEY.mismatchDetails(type), 'behind ' .. id, 'unreached ' .. id)),
    }
  end
end
return reply
