#!lua flags=allow-oom
-- Lists a ready task whose message has left its queue without a claim, or has found no queue.
--
-- ARGV[4]: id
-- Reply: 0

-- @include core/queue/task/prelude

local id = ARGV[4]
redis.call('HDEL', KEY.task(id), TASK.queued_for)
local task = read_task(id)
if task.state ~= 'ready' or task.listed_in then return 0 end
place_ready(id, task, {}, 'gone')
policies.flush()
flush_notices()
return 0
