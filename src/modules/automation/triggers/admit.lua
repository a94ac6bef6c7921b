-- Checks whether a trigger has handled a delivery before, and otherwise counts it towards the rate limit.
--
-- ARGV: prefix of all keys, name, deliveries per minute, the receipts of the delivery...
-- Reply: 'admitted' | 'duplicate', task | 'limited', ms until the next minute
local prefix, name, max = ARGV[1], ARGV[2], tonumber(ARGV[3])
for i = 4, #ARGV do
  local receipt = ARGV[i]
  local task = redis.call('GET', prefix .. ':trigger-receipt:' .. name .. ':' .. receipt)
  if task then return { 'duplicate', task } end
end
local seconds, micros = unpack(redis.call('TIME'))
local now = seconds * 1000 + math.floor(micros / 1000)
local minute = math.floor(now / 60000)
local rate = prefix .. ':trigger-rate:' .. name .. ':' .. minute
local used = tonumber(redis.call('GET', rate) or 0)
if used >= max then return { 'limited', (minute + 1) * 60000 - now } end
redis.call('SET', rate, used + 1, 'PX', 60000)
return { 'admitted' }
