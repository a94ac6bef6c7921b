-- Compare-and-swap of a trigger.
--
-- ARGV: prefix of all keys, name, JSON as read | '', new JSON | '': remove it,
--       the receipt that a removal leaves, its lifetime in ms
-- Reply: 1 | 0: it has changed
local prefix, name, from, to, removal, lifetime = unpack(ARGV)
local triggers = prefix .. ':triggers'
if (redis.call('HGET', triggers, name) or '') ~= from then return 0 end
if to == '' then
  redis.call('HDEL', triggers, name)
else
  redis.call('HSET', triggers, name, to)
end
if to == '' then redis.call('SET', prefix .. ':trigger-receipt:' .. name .. ':' .. removal, '', 'PX', lifetime) end
-- Also when the name is used again, since earlier versions remove a trigger without its activity.
if to == '' or from == '' then
  local log = prefix .. ':trigger-log:' .. name
  redis.call('DEL', log .. ':deliveries', log .. ':refusals')
  redis.call('HDEL', prefix .. ':trigger-activity', name .. ' fired', name .. ' last')
end
return 1
