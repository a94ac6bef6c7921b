-- A bus-only agent starts a task only after it has asked for it. A task that the store has assigned to such an agent
-- (routing/serve-lists.lua) is therefore `running` before its attempt has begun.

-- @include core/queue/task/common

local function unasked_mark(task) return task.token .. ' - -' end
local function is_unasked(task) return task.state == 'running' and task.began_with == unasked_mark(task) end

-- Call it after the assignment. The timeout counts from the agent's request.
local function await_request(id, task)
  redis.call('HSET', KEY.task(id), TASK.began_with, unasked_mark(task))
  drop_timeout(id, task.timeout, task.deadline_at)
end
