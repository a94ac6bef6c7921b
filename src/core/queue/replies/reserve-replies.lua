#!lua flags=allow-oom
-- Reserves the requests for replies that are due. The fraction of a score counts the reservations, in 1024ths.
--
-- ARGV[4..]: the maximum number of requests, and of bytes; how long a reservation lasts, in ms; the maximum count
-- Reply, per request: {task id, request, ms when the reservation ends, count, the task's request | '', outcome | '',
--   the task's traceparent | '', 1 if the id is that of a run | 0}

-- @include core/queue/task/prelude

local max, max_bytes, reserved_ms, max_tries = unpack(ARGV, 4, 7)
local replies, ends = KEY.replies, now + reserved_ms
local due = redis.call('ZRANGEBYSCORE', replies, '-inf', now, 'WITHSCORES', 'LIMIT', 0, max)
local found, bytes = {}, 0
for i = 1, #due, 2 do
  local id, request = decode_task_entry(due[i])
  local tries = math.min(tonumber(max_tries), due[i + 1] % 1 * 1024 + 1)
  local task = HMGET(KEY.task(id), TASK.reply, TASK.traceparent)
  local of_run = id ~= '' and not task.reply and redis.call('HGET', KEY.run(id), RUN.reply)
  local outcome = id ~= '' and redis.call('GET', KEY.outcome(id)) or ''
  redis.call('ZADD', replies, ends + tries / 1024, due[i])
  found[#found + 1] =
    { id, request, digits(ends), tries, task.reply or of_run or '', outcome, task.traceparent or '', of_run and 1 or 0 }
  bytes = bytes + #outcome
  if bytes >= tonumber(max_bytes) then break end
end
return found
