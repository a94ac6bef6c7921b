-- Counts submitted tasks against the descendant limit of their root. Included by the scripts that submit tasks.

-- @include base/redis/digits

local IDLE_MS = 30 * 24 * 3600 * 1000

-- -> true | false if the limit would be exceeded, in which case no task is counted
local function count_descendants(root, tasks, limit)
  local key = KEY.budget(root)
  local before = redis.call('HGET', key, 'tasks')
  if (tonumber(before or '') or 0) + tasks > tonumber(limit) then return false end
  redis.call('HINCRBY', key, 'tasks', tasks)
  redis.call('PEXPIRE', key, digits(IDLE_MS))
  return true
end
