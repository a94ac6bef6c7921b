#!lua flags=allow-oom
-- Records that a published message is owed a reply.
--
-- ARGV[4..]: the task id | '', the request
-- Reply: 1 | 0: there is no such task

-- @include core/queue/task/prelude
-- @include core/ports/archive/marks
-- @include add-reply

local id, request = unpack(ARGV, 4, 5)
if id ~= '' then
  local task = HMGET(KEY.task(id), TASK.state, TASK.reply, TASK.finished_at)
  if not task.state or is_archived(id) then return 0 end
  -- The end of a task adds the request that it keeps.
  if task.reply == request and not task.finished_at then return 1 end
end
add_reply(id, request, now)
return 1
