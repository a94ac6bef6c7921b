-- Takes, renews or ends the lease of the active subscriber of an ordered subscription.
--
-- ARGV: prefix of all keys, name of the subscription, the subscriber, the lease in ms or 0 to end it
-- Reply: 1 if the subscriber holds the lease now, otherwise 0
local name, subscriber, lease = unpack(ARGV, 2)
local key = KEY.subscriptionLeader(name)
if (redis.call('GET', key) or subscriber) ~= subscriber then return 0 end
if lease == '0' then
  redis.call('DEL', key)
  return 0
end
redis.call('SET', key, subscriber, 'PX', lease)
return 1
