#!lua flags=no-writes
-- Counts the workflows with recent mismatches, by type.
--
-- ARGV[3]: how long a mismatch is recent, in ms
-- Reply, per type: {type, count, its latest workflow, the ms of that, its step behind | nil, its unreached step | nil}

-- @include core/runtime/workflows/common
-- @include common

local recent_ms = ARGV[3]
local since, reply = string.format('(%.0f', now - recent_ms), {}
for _, type in ipairs(redis.call('ZRANGEBYSCORE', TYPES, since, '+inf')) do
  local count = redis.call('ZCOUNT', workflows_key(type), since, '+inf')
  if count > 0 then
    local id, at = unpack(redis.call('ZREVRANGE', workflows_key(type), 0, 0, 'WITHSCORES'))
    reply[#reply + 1] =
      { type, count, id, at, unpack(redis.call('HMGET', details_key(type), 'behind ' .. id, 'unreached ' .. id)) }
  end
end
return reply
