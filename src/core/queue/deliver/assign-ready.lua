-- Assigns ready tasks to agents with free slots.

-- @include core/queue/attempt/start

-- RabbitMQ keeps assignment messages in memory, so larger bodies go through a queue.
local MAX_BYTES = 65536

-- `described` is a result of describe(). On success, the agent's instance and the grant are appended to it.
-- -> whether the task was assigned
local function assign_task(described)
  local task = described.record
  local keeps_key = releases_key_at_start(task)
  local is_large = #described.body > MAX_BYTES
  if task.assigned_to or task.least_connections or keeps_key or is_large then return false end
  local grant, instance = try_start(described.id, task)
  if grant then add_assignment(described, instance, grant) end
  return grant ~= nil
end
