-- Compare-and-swap of a trigger.
--
-- ARGV: prefix of all keys, name, JSON as read | '', new JSON | '': remove it,
--       the receipt that a removal leaves, its lifetime in ms
-- Reply: 1 | 0: it has changed
local name, from, to, removal, lifetime = unpack(ARGV, 2)
local triggers = KEY.triggers
if (redis.call('HGET', triggers, name) or '') ~= from then return 0 end
if to == '' then
  redis.call('HDEL', triggers, name)
else
  redis.call('HSET', triggers, name, to)
end
if to == '' then redis.call('SET', KEY.triggerReceipt(name, removal), '', 'PX', lifetime) end
-- Also when the name is used again, since early builds of 0.1 remove a trigger without its activity.
if to == '' or from == '' then
  redis.call('DEL', KEY.triggerLog(name, 'deliveries'), KEY.triggerLog(name, 'refusals'))
  redis.call('HDEL', KEY.triggerActivity, name .. ' fired', name .. ' last')
end
return 1
