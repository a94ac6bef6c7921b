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

-- Call it once the tasks are recorded as held. -> by instance: true if it has not received its message
local function flush()
  local unheard = {}
  for instance, parts in pairs(messages) do
    parts[#parts + 1] = ']]'
    unheard[instance] = redis.call('PUBLISH', KEY.assignedChannel(instance), table.concat(parts)) == 0 or nil
    messages[instance] = nil
  end
  return unheard
end
