-- Whether a task that has ended is in its grace period, because its handler may still be running.
--
-- ARGV[4]: id
-- Reply: 1 | 0

-- @include core/queue/task/prelude

local id = ARGV[4]
return lazy.grace.is_stopping(id, redis.call('HGET', KEY.task(id), TASK.order_key)) and 1 or 0
