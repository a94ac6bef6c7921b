-- Removes the oldest addresses of departed agents from their index.
--
-- ARGV[3..]:
--   ttl_ms: how long an address outlives its inbox
--   the maximum number to remove
-- Reply: the agents among them that have not returned

-- @include common

local ttl_ms, max = tonumber(ARGV[3]), ARGV[4]
local expired = {}
for _, agent in ipairs(redis.call('ZRANGEBYSCORE', KEY.addresses, '-inf', digits(now - ttl_ms), 'LIMIT', 0, max)) do
  redis.call('ZREM', KEY.addresses, agent)
  if not redis.call('ZSCORE', KEY.queues, encode_inbox(agent)) then expired[#expired + 1] = agent end
end
return expired
