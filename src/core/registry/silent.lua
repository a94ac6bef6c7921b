#!lua flags=allow-oom
-- Declares instances dead whose lease has expired or whose process is gone, and lists all dead instances.
--
-- ARGV[3]: for how many ms after a loss of data an instance without a record is not listed
-- ARGV[4..], per instance whose process is gone: instance, its lease when polled; a renewal since then proves it alive
-- Reply, per instance, at most 1000: {instance, agent | "", "lease_expired" | "agent_gone"}

-- @include common

local after_loss_ms = tonumber(ARGV[3])

for i = 4, #ARGV, 2 do
  local instance, lease = unpack(ARGV, i, i + 1)
  if redis.call('ZSCORE', KEY.instances, instance) == lease then redis.call('ZADD', KEY.instances, GONE, instance) end
end
local silent = redis.call('ZRANGEBYSCORE', KEY.instances, '-inf', digits(now), 'WITHSCORES', 'LIMIT', 0, 1000)
local answers = {}
local lost_at = #silent > 0 and tonumber(redis.call('HGET', KEY.epoch, EPOCH.noticed_at) or '')
-- Without an epoch, Redis was emptied and no manager has noticed yet.
local is_after_loss = lost_at and now < lost_at + after_loss_ms
  or after_loss_ms > 0 and not redis.call('HGET', KEY.epoch, EPOCH.number)
for i = 1, #silent, 2 do
  local instance, lease = silent[i], tonumber(silent[i + 1])
  if lease > GONE then redis.call('ZADD', KEY.instances, EXPIRED, instance) end
  local agent = redis.call('HGET', KEY.owners, instance) or ''
  if agent ~= '' or lease ~= EXPIRED or not is_after_loss then
    answers[#answers + 1] = { instance, agent, lease == GONE and 'agent_gone' or 'lease_expired' }
  end
end
return answers
