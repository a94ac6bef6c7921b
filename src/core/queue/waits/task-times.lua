#!lua flags=allow-oom
-- Reads when tasks were submitted and when they ended.
--
-- The arguments of each call (calls.lua):
--   reader: id of a task that waits for them, so that they are kept as long as it is | ''
--   watcher: with `reader`, the instance that is notified when they end
--   ids
-- Its reply, per id: 0: it is not stored | {submitted_at, finished_at | ''}

-- @include core/queue/task/common
-- @include core/queue/task/calls
-- @include core/queue/dead-letters/names

return each_call(function(given)
  local reader, watcher = unpack(given, 1, 2)
  -- A task is reserved before it is submitted. If the submission never happens, the reservation expires.
  local RESERVED_MS = 400 * 86400000
  local answers = {}
  for i = 3, #given do
    local id = given[i]
    local key = KEY.task(id)
    local task = HMGET(key, TASK.state, TASK.submitted_at, TASK.finished_at, TASK.digest)
    local has_ended = task.state and is_final(task.state)
    if reader ~= '' then
      local kept = KEY.kept(is_alone(id, task.digest) and id or split(id))
      if task.state then
        redis.call('ZADD', kept, 'NX', NOW, reader)
        redis.call('PERSIST', kept)
      elseif split(id) == id then
        redis.call('ZADD', kept, 'NX', NOW, reader)
        redis.call('PEXPIRE', kept, digits(RESERVED_MS))
      end
      if string.find(reader, '^#failure:%S+ ') then link_letters((split(id))) end
      if task.state and not has_ended then
        redis.call('SADD', KEY.watchers(id), watcher)
        redis.call('HSET', key, TASK.watched, 1)
      end
    end
    answers[#answers + 1] = task.state and { task.submitted_at, has_ended and task.finished_at or '' } or 0
  end
  return answers
end)
