#!lua flags=no-writes
-- Reads many tasks without their bodies and outcomes. One JSON reply costs the client far less than ten commands per task.
--
-- ARGV[4..]: task ids (at least one)
-- Reply: JSON, per task false or an array:
--   its hash, as an object
--   the size of its body and outcome
--   up to 100 of its open waits | false
--   its first 1,000 dependencies | false
--   its score in `timers` | false
--   its score among the ready tasks | false

-- @include core/queue/task/common

-- cjson would encode an empty list as an object.
local function unless_empty(list) return #list > 0 and list end

local function outline_of(id)
  local stored, hash = redis.call('HGETALL', KEY.task(id)), {}
  for i = 1, #stored, 2 do
    hash[stored[i]] = stored[i + 1]
  end
  local state = hash[TASK.state]
  if not state then return false end
  local has_waits = state == 'blocked' or state == 'suspended'
  local is_in_run = split(id) ~= id
  return {
    hash,
    redis.call('STRLEN', KEY.body(id)) + (is_final(state) and redis.call('STRLEN', KEY.outcome(id)) or 0),
    has_waits and unless_empty(redis.call('SRANDMEMBER', KEY.open(id), '100')),
    is_in_run and unless_empty(redis.call('LRANGE', KEY.after(id), '0', '999')),
    redis.call('ZSCORE', KEY.timers, id),
    state == 'ready' and redis.call('ZSCORE', KEY.ready(hash[TASK.priority]), id),
  }
end

local tasks = {}
for i = 4, #ARGV do
  local id = ARGV[i]
  tasks[i - 3] = outline_of(id)
end
return cjson.encode(tasks)
