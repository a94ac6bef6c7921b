-- Assigns ready tasks to agents with free slots.

-- @include core/queue/attempt/start

-- RabbitMQ keeps assignment messages in memory, so larger bodies go through a queue.
local MAX_BYTES = 65536

local function assign_task(described, batch)
  local id, task = described.id, described.record
  if task.assigned_to or task.least_connections or releases_key_at_start(task) then return end
  if (task.listed_in and redis.call('STRLEN', KEY.body(id)) or #described[5]) > MAX_BYTES then return end
  local grant, instance = try_start(id, task, nil, batch, nil, described.preferred)
  if grant then add_assignment(described, instance, grant) end
end

-- Call it when a script has made all its tasks ready. Among several classes, the agents choose (routing/lists.lua).
-- `ready`: results of describe(). One with the field `preferred` goes to that instance if possible.
local function assign_all(ready)
  if placed.is_mixed then return end
  local batch = { held = {}, not_ready = {} }
  write_after(function()
    for _, described in ipairs(ready) do
      assign_task(described, batch)
    end
  end, function()
    write_index('SADD', batch.held)
    write_index('ZREM', batch.not_ready)
  end)
end
