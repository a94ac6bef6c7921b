-- Assigns ready tasks to agents with free slots.

-- @include core/queue/attempt/start

-- Redis disconnects a subscriber with too much unread data, so larger bodies go through a queue.
local MAX_BYTES = 65536

local function assign_task(described, batch, caller)
  local id, task = described.id, described.record
  if task.assigned_to or task.least_connections or releases_key_at_start(task) then return end
  local bytes = task.listed_in and redis.call('STRLEN', KEY.body(id)) or #described[5]
  if bytes > MAX_BYTES then return end
  if bytes > NOTICE_BYTES then needs_slot[task] = true end
  local grant, instance = try_start(id, task, nil, batch, nil, described.preferred)
  if not grant then return end
  add_assignment(described, instance, grant)
  if instance == caller then return end
  lazy.free_agents.send(instance, id, task, described[5], grant)
  batch.sent[described] = instance
end

-- Call it when a script has made all its tasks ready. Among several classes, the agents choose (routing/lists.lua).
-- `ready`: results of describe(). One with the field `preferred` goes to that instance if possible.
-- `caller`: the instance that gets the reply, and so needs no message | nil. The field `caller` overrides it.
local function assign_all(ready, caller)
  if placed.is_mixed then return lazy.index_placed() end
  local batch = { held = {}, not_ready = {}, sent = {} }
  write_after(function()
    for _, described in ipairs(ready) do
      assign_task(described, batch, described.caller or caller)
    end
  end, function()
    write_index('SADD', batch.held)
    write_index('ZREM', batch.not_ready)
    local unheard = next(batch.sent) and lazy.free_agents.flush()
    for described, instance in pairs(batch.sent) do
      mark_sent(described, unheard[instance])
    end
  end)
  lazy.index_placed()
end
