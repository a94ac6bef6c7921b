#!lua flags=no-writes
-- Reads what places tasks on a timeline.
--
-- ARGV[4..]: stored field names, separated by spaces, with the state and the attempt first; task ids (at least one)
-- Reply: JSON, per task an array:
--   each field's value or false
--   its first 1,000 dependencies, separated by spaces
--   JSON of its past attempts without their errors, separated by commas
--   its outcome if it is dead or cancelled | false
--   its error if it is retrying | false

-- @include core/queue/task/prelude

local field_names = ARGV[4]
local fields, tasks = {}, {}
for field in string.gmatch(field_names, '%S+') do
  fields[#fields + 1] = field
end
for i = 5, #ARGV do
  local id = ARGV[i]
  local key = KEY.task(id)
  local values = redis.call('HMGET', key, unpack(fields))
  local state = values[1]
  local after = string.find(id, '.', 1, true) and redis.call('LRANGE', KEY.after(id), 0, 999) or {}
  local is_first_try = state == 'completed' and values[2] == '1'
  local past = {}
  for _, entry in ipairs(is_first_try and {} or redis.call('LRANGE', KEY.history(id), 0, -1)) do
    if is_attempt(entry) then past[#past + 1] = string.match(entry, '^.-"at":%d+') .. '}' end
  end
  tasks[i - 4] = {
    values,
    table.concat(after, ' '),
    table.concat(past, ','),
    (state == 'dead' or state == 'cancelled') and redis.call('GET', KEY.outcome(id)),
    state == 'retrying' and redis.call('HGET', key, TASK.error),
  }
end
return cjson.encode(tasks)
