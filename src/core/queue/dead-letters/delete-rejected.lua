#!lua flags=allow-oom
-- Deletes the task of a rejected row of the outbox, which is retired under its own id.
--
-- ARGV[4..]: 1, 1 with PostgreSQL | 0, id
-- Reply: 1 | 0: there is no such task

-- @include core/queue/task/prelude
-- @include core/ports/archive/marks
-- @include core/queue/task/run-indexes
-- @include core/queue/timers/expiry

local id = ARGV[6]
local run = read_run(id)
if run.state or redis.call('HGET', KEY.task(id), TASK.retired_by) ~= id then return 0 end
delete_run(id, run)
redis.call('ZREM', burying, id)
return 1
