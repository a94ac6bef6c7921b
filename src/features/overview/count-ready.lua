#!lua flags=no-writes
-- Counts ready tasks by capability, P0 first.
--
-- ARGV[4..]: how many tasks to pass over, how many to look at
-- Reply: how many it looked at, then for each capability: its name, its count, and ms since when its oldest task that any
--   agent may run is ready | 0
local skip, left = tonumber(ARGV[4]), tonumber(ARGV[5])
local looked, counts, oldest, reply = 0, {}, {}, {}
for class = 0, 3 do
  if left <= 0 then break end
  local ids = redis.call('ZRANGE', ready_key(class), skip, skip + left - 1)
  if #ids == 0 and skip > 0 then skip = skip - redis.call('ZCARD', ready_key(class)) else skip = 0 end
  for _, id in ipairs(ids) do
    local task = HMGET(key_of('task', id), TASK.capability, TASK.ready_at, TASK.assigned_to, TASK.least_connections)
    -- false: the task was deleted a moment ago.
    local capability = task.capability
    if capability then
      counts[capability] = (counts[capability] or 0) + 1
      if task.ready_at and not task.assigned_to and not task.least_connections then
        oldest[capability] = math.min(oldest[capability] or math.huge, tonumber(task.ready_at))
      end
    end
  end
  looked, left = looked + #ids, left - #ids
end
reply[1] = looked
for capability, count in pairs(counts) do
  reply[#reply + 1] = capability
  reply[#reply + 1] = count
  reply[#reply + 1] = oldest[capability] or 0
end
return reply
