-- Transfers a task to another capability or agent, keeping its handler's recorded state.

-- @include core/queue/task/common

-- `number`: the handoff's index in the task. `answer`: JSON.
local function record_answer(id, number, answer)
  redis.call('HSET', KEY.handoffs(id), number .. ':answer', answer)
  -- The handler waits for the answer under this key, as it does for an approval.
  redis.call('HSET', KEY.once(id), '#handoff:' .. number, answer)
end

-- `agent`: the only agent that may run the task from now on | '' any.
local function transfer(id, number, answer, capability, agent, body)
  local key = KEY.task(id)
  local task = HMGET(key, TASK.capability, TASK.handed_from)
  local handed_from = (task.handed_from and task.handed_from .. ' ' or '') .. task.capability
  redis.call('HSET', key, TASK.capability, capability, TASK.handed_from, handed_from)
  if agent == '' then
    redis.call('HDEL', key, TASK.assigned_to)
  else
    redis.call('HSET', key, TASK.assigned_to, agent)
  end
  redis.call('HINCRBY', key, TASK.handed_over, 1)
  redis.call('SET', KEY.body(id), body)
  redis.call('HDEL', KEY.once(id), '#begun')
  record_answer(id, number, answer)
end
