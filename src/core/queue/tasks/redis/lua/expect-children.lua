#!lua flags=allow-oom
-- Records that a caller other than its handler submits children for a task, so that its cancellation looks for them.
--
-- ARGV[4]: id

-- @include prelude

local key = KEY.task(ARGV[4])
if not is_final(redis.call('HGET', key, TASK.state)) then redis.call('HSET', key, TASK.expects_children, 1) end
return 0
