-- Ends a manager's reservation of queues from unneeded-queues.lua, after it has deleted or kept them.
--
-- ARGV[3..]:
--   name: capability or 'inbox:<agent>'
--   outcome: 'gone' | 'kept'
--   later_ms: if kept, the delay before their idle time starts again
--   are_swept: 1 if the messages of ended tasks were removed | 0
-- Reply: 1 if an agent now consumes from them | 0

-- @include common

local name, outcome, later_ms, are_swept = unpack(ARGV, 3, 6)
if outcome == 'gone' then
  redis.call('ZREM', KEY.queues, name)
  local agent = decode_inbox(name)
  if agent then redis.call('ZADD', KEY.addresses, digits(now), agent) end
else
  redis.call('ZADD', KEY.queues, digits(now + tonumber(later_ms)), name)
end
if outcome == 'gone' or are_swept == '1' then redis.call('HDEL', KEY.leftovers, name) end
return is_in_use(name) and 1 or 0
