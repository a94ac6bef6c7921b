#!lua flags=allow-oom
-- Records that the span of a task or run is exported for its latest end, and reads what that span refers to.
--
-- ARGV[4..]: id, "task" | "run", ms when it ended | '' to record nothing
-- Reply: {the end that was recorded before | '', the first task of its run | {}, its dependencies}. A task is {id, its
--   traceparent}. A run that began as a standalone task has no span, and so no first task.

-- @include core/queue/task/prelude

local MAX_LINKS = 128
local id, kind, ended_at = unpack(ARGV, 4, 6)
local key, field = KEY.task(id), TASK.traced_end
if kind == 'run' then
  key, field = KEY.run(id), RUN.traced_end
end
local previous = redis.call('HGET', key, field) or ''
if ended_at ~= '' and redis.call('EXISTS', key) == 1 then redis.call('HSET', key, field, ended_at) end

local run, own_key = split(id)
local function member(task_key)
  local task = join(run, task_key)
  return { task, redis.call('HGET', KEY.task(task), TASK.traceparent) or '' }
end
local first, dependencies = {}, {}
if kind == 'run' or own_key ~= '' then
  local first_key = redis.call('LRANGE', KEY.members(run), 0, 0)[1] or ''
  if first_key ~= '' then first = member(first_key) end
end
for i, entry in ipairs(own_key == '' and {} or redis.call('LRANGE', KEY.after(id), 0, MAX_LINKS - 1)) do
  dependencies[i] = member((select(2, decode_edge(entry))))
end
return { previous, first, dependencies }
