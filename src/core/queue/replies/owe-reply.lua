#!lua flags=allow-oom
-- Records that a published message is owed a reply.
--
-- ARGV[4..]: the id of the task or run | '', the request, ms until the first check of a request that the task's end makes due
-- Reply: 1 | 0: there is no such task or run

-- @include core/queue/task/prelude
-- @include core/ports/archive/marks

local id, request, first_check_ms = unpack(ARGV, 4, 6)
local due_at = now
if id ~= '' then
  local task = HMGET(KEY.task(id), TASK.state, TASK.reply, TASK.finished_at)
  local run = HMGET(KEY.run(id), RUN.state, RUN.reply, RUN.finished_at)
  local work = task.state and task or run
  if not work.state or is_archived(id) then return 0 end
  if work.reply == request and not work.finished_at then due_at = now + first_check_ms end
end
add_reply(id, request, due_at)
return 1
