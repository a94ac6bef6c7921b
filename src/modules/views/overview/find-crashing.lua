#!lua flags=no-writes
-- Finds the suspects that were lost often enough as the only suspect of their process (suspects/suspects.lua).
-- Such a task has a seat in a process, or waits for one in a list of the gate, where each loss moves it to the end.
--
-- ARGV[4..]: that number of losses; how many entries of each list to read; the key of the seats; the keys of the lists
-- Reply: {{id, capability, losses, losses as the only suspect}, ...}

-- @include core/queue/task/common

local min_lost_alone, max_entries, seats = tonumber(ARGV[4]), tonumber(ARGV[5]), ARGV[6]
local lists = { unpack(ARGV, 7) }

local found, is_seen = {}, {}
local function consider(id)
  if is_seen[id] then return end
  is_seen[id] = true
  local task = HMGET(KEY.task(id), TASK.capability, TASK.finished_at, TASK.lost_attempts, TASK.lost_alone)
  if task.finished_at or not is_suspect(task) or tonumber(task.lost_alone) < min_lost_alone then return end
  found[#found + 1] = { id, task.capability, tonumber(task.lost_attempts), tonumber(task.lost_alone) }
end

local seated = redis.call('HGETALL', seats)
for value = 2, #seated, 2 do
  for id in string.gmatch(seated[value], '%S+') do
    consider(id)
  end
end
for _, list in ipairs(lists) do
  for _, entry in ipairs(redis.call('ZRANGE', list, -max_entries, -1)) do
    consider((decode_task_entry(entry)))
  end
end
return found
