#!lua flags=no-writes
-- Reads some fields of many tasks. One JSON reply costs the client far less than a command per task.
--
-- ARGV[4..]: stored field names, separated by spaces; task ids (at least one)
-- Reply: JSON, per task an array with each field's value or false

-- @include core/queue/task/prelude

local field_names = ARGV[4]
local fields, tasks = {}, {}
for field in string.gmatch(field_names, '%S+') do
  fields[#fields + 1] = field
end
for i = 5, #ARGV do
  local id = ARGV[i]
  tasks[i - 4] = redis.call('HMGET', KEY.task(id), unpack(fields))
end
return cjson.encode(tasks)
