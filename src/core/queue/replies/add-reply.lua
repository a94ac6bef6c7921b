-- Adds a request for a reply to the outbox, or moves it to `due_at`. A task counts its entries, which retain it.
-- `id`: the task | '' for a request that contains its reply

-- @include core/queue/task/common

local function add_reply(id, request, due_at)
  local is_new = redis.call('ZADD', KEY.replies, digits(due_at), encode_task_entry(id, request)) == 1
  if is_new and id ~= '' then redis.call('HINCRBY', KEY.task(id), TASK.replies_owed, 1) end
end
