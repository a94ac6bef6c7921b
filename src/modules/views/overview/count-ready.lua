#!lua flags=no-writes
-- Counts ready tasks by capability, P0 first.
--
-- ARGV[4..]: number of tasks to skip, maximum number to scan
-- Reply: the number scanned, then for each capability: name, count, and the time (ms) at which its oldest task that
--   any agent may run became ready | 0, and how many are withheld

-- @include core/queue/tasks/redis/lua/common

local skip, left = tonumber(ARGV[4]), tonumber(ARGV[5])
local scanned, counts, oldest, withheld = 0, {}, {}, {}
for class = 0, 3 do
  if left <= 0 then break end
  local ids = redis.call('ZRANGE', ready_key(class), skip, skip + left - 1)
  if #ids == 0 and skip > 0 then
    skip = skip - redis.call('ZCARD', ready_key(class))
  else
    skip = 0
  end
  for _, id in ipairs(ids) do
    local task = HMGET(
      key_of('task', id),
      TASK.capability,
      TASK.ready_at,
      TASK.assigned_to,
      TASK.least_connections,
      TASK.withheld_by
    )
    -- false if the task was just deleted.
    local capability = task.capability
    if capability then
      counts[capability] = (counts[capability] or 0) + 1
      if task.withheld_by then withheld[capability] = (withheld[capability] or 0) + 1 end
      if task.ready_at and not task.assigned_to and not task.least_connections then
        oldest[capability] = math.min(oldest[capability] or math.huge, tonumber(task.ready_at))
      end
    end
  end
  scanned, left = scanned + #ids, left - #ids
end
local reply = { scanned }
for capability, count in pairs(counts) do
  reply[#reply + 1] = capability
  reply[#reply + 1] = count
  reply[#reply + 1] = oldest[capability] or 0
  reply[#reply + 1] = withheld[capability] or 0
end
return reply
