-- Redispatches ready tasks after Redis lost recent writes: their claims may have been lost, and their messages
-- consumed. An unclaimed task then has two messages, and the second claim is rejected.
--
-- ARGV[4..]:
--   until_ms: only tasks whose message the broker confirmed up to this time
--   recheck_ms: the time from a confirm to the task's next check
--   the maximum number of tasks
-- Reply: the number of tasks to be redispatched, 1 if there are more | 0

-- @include core/queue/task/prelude

local until_ms, recheck_ms, max = ARGV[4], tonumber(ARGV[5]), tonumber(ARGV[6])
local last_check = until_ms + recheck_ms + 1
local epoch_key = KEY.epoch
local HOLD_MS = 5000
local count = 0

-- Makes the tasks due whose scores are between `after` and `before`.
local function redispatch(index, after, before)
  if count >= max then return end
  local ids = redis.call('ZRANGEBYSCORE', index, '(' .. digits(after), '(' .. digits(before), 'LIMIT', 0, max - count)
  for _, id in ipairs(ids) do
    redis.call('ZADD', index, now, id)
  end
  count = count + #ids
end

for class = 0, 3 do
  -- The range includes unconfirmed tasks, which are due within two seconds anyway.
  redispatch(KEY.ready(class), now, last_check)
  redispatch(KEY.ready(class), now + MAX_UNDEFERRED_MS, last_check + DEFERRED_MS)
end
if count >= max then
  redis.call('HSET', epoch_key, EPOCH.taken_until, now + HOLD_MS)
  return { count, 1 }
end
if redis.call('HGET', epoch_key, EPOCH.redispatch_until) == until_ms then
  redis.call('HDEL', epoch_key, EPOCH.redispatch_until, EPOCH.taken_until)
end
return { count, 0 }
