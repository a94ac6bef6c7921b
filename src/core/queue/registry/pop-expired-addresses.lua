-- Removes the oldest addresses of departed agents from their index.
--
-- ARGV[3..]:
--   ttl_ms: how long an address outlives its inbox
--   the maximum number to remove
-- Reply: the agents among them that have not returned

-- @include common

local ADDRESSES = PREFIX .. ':addresses'
local ttl_ms, max = tonumber(ARGV[3]), ARGV[4]
local expired = {}
for _, agent in ipairs(redis.call('ZRANGEBYSCORE', ADDRESSES, '-inf', ms(now - ttl_ms), 'LIMIT', 0, max)) do
  redis.call('ZREM', ADDRESSES, agent)
  if not redis.call('ZSCORE', QUEUES, 'inbox:' .. agent) then expired[#expired + 1] = agent end
end
return expired
