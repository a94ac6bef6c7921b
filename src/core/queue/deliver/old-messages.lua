-- A message cannot be taken out of RabbitMQ. These functions serve the scripts that make a queued message obsolete.

-- @include core/queue/task/common

local SPARE_MS = 30 * 86400000

-- Identifies a message. Each move leaves another one for the first attempt, with its own number of deaths.
local function spare_entry(id, attempt, deaths)
  local is_moved = tonumber(attempt) == 1 and (tonumber(deaths) or 0) > 0
  return id .. ' ' .. attempt .. (is_moved and ' ' .. deaths or '')
end

local is_spare_trimmed = false

-- The record of the task may be deleted before its message arrives, which would then store and run the task again.
local function mark_spare(id, task)
  redis.call('ZADD', KEY.spare, NOW, spare_entry(id, next_attempt(task), task.deaths))
  if is_spare_trimmed then return end
  is_spare_trimmed = true
  redis.call('ZREMRANGEBYSCORE', KEY.spare, '-inf', digits(now - SPARE_MS))
  redis.call('PEXPIRE', KEY.spare, digits(SPARE_MS))
end
