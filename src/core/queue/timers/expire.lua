#!lua flags=allow-oom
-- Deletes finished runs past their retention period, abandoned submissions, expired unique keys, and aliases.
--
-- ARGV[4..]: the maximum number of tasks to delete, 1 with PostgreSQL | 0
-- Reply: the number of deleted tasks, or that maximum if more may remain

-- @include core/queue/task/prelude
-- @include core/ports/archive/marks
-- @lazy core/queue/submit/merges
-- @include core/queue/task/run-indexes
-- @include expiry

local windows = KEY.windows
for _, unique in ipairs(redis.call('ZRANGEBYSCORE', windows, '-inf', now, 'LIMIT', 0, max)) do
  redis.call('HDEL', KEY.uniques, unique)
  redis.call('ZREM', windows, unique)
end

-- -> the time of the next check | false: the run is deleted now | nil: the next call decides
local function kept_until(id, run)
  if run.half_deleted then return false end
  if run.finished_at and run.finished_at + RETENTION > now then return run.finished_at + RETENTION end
  local waits = letter_check(id, run)
  if waits ~= false then return waits end
  if owes_reply[id] or has_stopping_task(id) then return now + math.min(RETENTION, LATER_MS) end
  -- A handler that has submitted a task may ask for its result at any later time.
  local parent = redis.call('HGET', KEY.task(first_task(id, run)), TASK.parent)
  return parent and reads_until(id, parent, now) or needed_until(id) or false
end

for _, id in ipairs(redis.call('ZRANGEBYSCORE', retention, '-inf', now, 'LIMIT', 0, max)) do
  if is_exhausted() then break end
  local run = read_run(id)
  if run.state == 'running' then
    redis.call('ZREM', retention, id)
  else
    local later = kept_until(id, run)
    if later == nil then break end
    if later then
      visited = visited + 1
      redis.call('ZADD', retention, digits(later), id)
      if run.state then redis.call('HDEL', KEY.run(id), RUN.letters_checked) end
    else
      delete_run(id, run)
    end
  end
end
local aliases = lazy.merges.expire(max)
return (is_exhausted() or aliases >= max) and max or deleted
