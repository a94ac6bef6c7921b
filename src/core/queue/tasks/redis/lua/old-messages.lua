-- A message cannot be taken out of RabbitMQ. These functions serve the scripts that make a queued message obsolete. The
-- model is memory/old-messages.ts.

-- @include common

local SPARE_MS = 30 * 86400000

-- The record of the task may be deleted before its message arrives, which would then store and run the task again.
local function mark_spare(id, task)
  redis.call('ZADD', SPARE, NOW, id .. ' ' .. ((tonumber(task.attempt) or 0) + 1))
  redis.call('ZREMRANGEBYSCORE', SPARE, '-inf', digits(now - SPARE_MS))
  redis.call('PEXPIRE', SPARE, digits(SPARE_MS))
end

-- An eager agent runs even an obsolete message, and one that has left may return.
local function may_get_eager_agent(capability)
  return limits().has_bus_only_agent(capability)
    or redis.call('EXISTS', PREFIX .. ':offers:' .. capability) == 0
      and redis.call('EXISTS', PREFIX .. ':turns:bus:' .. capability) == 1
end
