#!lua flags=no-writes
-- Reads the replies whose latest delivery failed.
--
-- ARGV[4..]: how many to look for, and optionally a task, to read only the request that it keeps
-- Reply, per reply: {request, problem}

-- @include core/queue/task/prelude

local max, id = tonumber(ARGV[4]), ARGV[5]
local found = {}

local function add(entry, problem)
  -- The problem may remain of a request that release 0.6.0 has removed.
  if not problem or not redis.call('ZSCORE', KEY.replies, entry) then return end
  local _, request = decode_task_entry(entry)
  found[#found + 1] = { request, problem }
end

if id then
  local entry = encode_task_entry(id, redis.call('HGET', KEY.task(id), TASK.reply) or '')
  add(entry, redis.call('HGET', KEY.failedReplies, entry))
  return found
end

local cursor = '0'
repeat
  local page = redis.call('HSCAN', KEY.failedReplies, cursor, 'COUNT', max)
  cursor = page[1]
  for i = 1, #page[2], 2 do
    add(page[2][i], page[2][i + 1])
  end
until cursor == '0' or #found >= max
return found
