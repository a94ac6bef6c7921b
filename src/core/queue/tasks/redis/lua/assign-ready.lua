-- Assigns ready tasks to agents with free slots.

-- @include core/queue/admission/start

-- RabbitMQ keeps assignment messages in memory, so larger bodies go through a queue.
local MAX_BYTES = 65536

-- `described` is a result of describe(). On success, the agent's instance and the grant are appended to it.
-- -> whether the task was assigned
local function assign_task(described)
  local id, body, task = described[1], described[5], described.record
  local keeps_key = task.unique and string.sub(task.unique, 1, 1) == 's'
  if task.assigned_to or task.least_connections or task.locks or keeps_key or #body > MAX_BYTES then return false end
  local grant, instance = try_start(id, task)
  if grant then
    described[13], described[14] = instance, grant
  end
  return grant ~= nil
end
