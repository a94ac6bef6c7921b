#!lua flags=allow-oom
-- Extends a running attempt's timeout, and records that it is active. The task's deadline is unchanged. For a cancelled
-- attempt, 0 ms ends its grace period, and more extends it.
--
-- ARGV[4..]: id, token, ms from now
-- Reply: 1 | 0 if the token is stale

-- @include core/queue/task/prelude

local id, token, ms = unpack(ARGV, 4, 6)
local task =
  HMGET(KEY.task(id), TASK.state, TASK.token, TASK.resident, TASK.timeout, TASK.deadline_at, TASK.finished_at)
-- No timeout runs while a handler waits, and it resumes with its full time.
if task.resident and task.token == token then return 1 end
if task.state ~= 'running' or task.token ~= token then
  if not task.finished_at or task.token ~= token then return 0 end
  if ms == '0' then
    lazy.grace.cut_short(id, read_task(id))
  else
    lazy.grace.prolong(id, read_task(id), now + ms)
  end
  return 0
end
redis.call('HSET', KEY.task(id), TASK.active_at, NOW)
if task.timeout then
  local ends = now + tonumber(ms)
  if task.deadline_at then ends = math.min(ends, tonumber(task.deadline_at)) end
  -- GT: never shorten the timeout.
  redis.call('ZADD', KEY.deadlines, 'GT', ends, id)
end
return 1
