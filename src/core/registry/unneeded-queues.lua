-- Finds idle queues to delete: those of capabilities that no agent offers, and the inboxes of departed agents. Reserves
-- them for the caller, which deletes them.
--
-- ARGV[3..]:
--   idle_ms: how long they must have been unused
--   hold_ms: how long they are reserved for the caller
--   maximum number to return
-- Reply, per capability or 'inbox:<agent>': its name, the number of tasks that ended while queued there

-- @include common

local idle_ms, hold_ms, max = tonumber(ARGV[3]), tonumber(ARGV[4]), ARGV[5]
local found = {}
for _, name in ipairs(redis.call('ZRANGEBYSCORE', KEY.queues, -now, now - idle_ms, 'LIMIT', 0, max)) do
  if is_in_use(name) then
    redis.call('ZADD', KEY.queues, now, name)
    redis.call('HDEL', KEY.leftovers, name)
  else
    redis.call('ZADD', KEY.queues, digits(-(now + hold_ms)), name)
    found[#found + 1] = name
    found[#found + 1] = tonumber(redis.call('HGET', KEY.leftovers, name) or '') or 0
  end
end
return found
