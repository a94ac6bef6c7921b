#!lua flags=allow-oom
-- Returns the dead tasks whose dead letters the broker has not confirmed. Each is reserved for the caller for
-- DISPATCH_MS.
--
-- ARGV[4]: the maximum number of tasks
-- ARGV[5..]: tasks whose dead letters the caller is still publishing; their reservations are renewed
-- Reply, per task: {id, death number starting at 1, 1 if it is retired | 0}

-- @include core/queue/task/prelude

local max = tonumber(ARGV[4])
local burying = KEY.burying
local found = {}
for i = 5, #ARGV do
  local publishing = ARGV[i]
  redis.call('ZADD', burying, 'XX', now + DISPATCH_MS, publishing)
end
for _, id in ipairs(redis.call('ZRANGEBYSCORE', burying, '-inf', now, 'LIMIT', 0, max)) do
  local task = HMGET(KEY.task(id), TASK.state, TASK.deaths, TASK.retired_by)
  if task.state == 'dead' then
    redis.call('ZADD', burying, now + DISPATCH_MS, id)
    found[#found + 1] = { id, tonumber(task.deaths) or 1, task.retired_by and 1 or 0 }
  else
    redis.call('ZREM', burying, id)
  end
end
return found
