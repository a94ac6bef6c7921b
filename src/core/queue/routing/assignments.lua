-- Sends assigned tasks to their agents, in one message for each agent. Part of free-agents.lua.

-- By instance: the parts of its message.
local messages = {}

-- The format is read by `assignedTasks` in redis.ts.
local function send(instance, id, task, body, grant)
  local parts = messages[instance] or {}
  messages[instance] = parts
  local size = #parts
  parts[size + 1] = size == 0 and '[[' or '],['
  parts[size + 2] = cjson.encode({ id, grant, task.traceparent or '', task.root or '', task.hops or '0' })
  parts[size + 3], parts[size + 4] = ',', body
end

-- Call it once the tasks are recorded as held. -> by instance: true if it is not subscribed, and was sent nothing
local function flush()
  local unheard = {}
  for instance, parts in pairs(messages) do
    local channel = KEY.assignedChannel(instance)
    -- After a failover, the agent may still listen on a replica or another node. Redis does not count it there, but
    -- would forward the message, and the declined tasks would run twice.
    if redis.call('PUBSUB', 'NUMSUB', channel)[2] == 0 then
      unheard[instance] = true
    else
      parts[#parts + 1] = ']]'
      redis.call('PUBLISH', channel, table.concat(parts))
    end
    messages[instance] = nil
  end
  return unheard
end
