-- Reserves the id of a delivery for its body and its work.
--
-- ARGV: prefix of all keys, name, key of the reservation, digest of the body, digest of the work, lifetime in ms
-- Reply: 1 | 0: the id is reserved for a delivery that differs in both
local name, id, content, work, lifetime = unpack(ARGV, 2, 6)
local key = KEY.triggerReceipt(name, id)
local first = redis.call('GET', key) or (content .. ' ' .. work)
local first_content, first_work = string.match(first, '^(%S+) (%S+)$')
if content ~= first_content and work ~= first_work then return 0 end
redis.call('SET', key, first, 'PX', lifetime)
return 1
