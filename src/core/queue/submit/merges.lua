-- The ids of submissions that were merged into the task that holds their unique key. Such an id is an alias of that
-- task, the survivor, for exactly as long as the survivor is stored. A lazy module.

-- @include core/queue/task/common
-- @include core/ports/archive/marks

-- The minimum interval between two checks of an alias.
local RECHECK_MS = 60000
-- Stands for the submission time of a survivor that was archived when the alias was recorded.
local ARCHIVED_AT = '-'
local merges = {}

-- A survivor is a task, or a run with a unique key.
local function times_of(survivor)
  local task = HMGET(KEY.task(survivor), TASK.submitted_at, TASK.finished_at)
  if task.submitted_at then return task end
  local run = HMGET(KEY.run(survivor), RUN.submitted_at, RUN.finished_at)
  return run
end

-- -> the survivor, the digest of the merged submission, and when the survivor ended | nil: the id is no alias
function merges.find(id)
  local survivor, submitted_at, digest = string.match(redis.call('HGET', KEY.merges, id) or '', '^(%S+) (%S+) (.*)$')
  if not survivor then return nil end
  local task = times_of(survivor)
  -- The survivor may have been deleted, and its id used again.
  if task.submitted_at == submitted_at or task.submitted_at and submitted_at == ARCHIVED_AT then
    return survivor, digest, task.finished_at
  end
  if not task.submitted_at and is_archived(survivor) then return survivor, digest end
end

function merges.record(id, survivor, digest)
  local submitted_at = times_of(survivor).submitted_at or is_archived(survivor) and ARCHIVED_AT
  -- A key that is held for a fixed window can outlast its task.
  if not submitted_at then return end
  redis.call('HSET', KEY.merges, id, survivor .. ' ' .. submitted_at .. ' ' .. digest)
  redis.call('ZADD', KEY.mergeChecks, digits(now + RETENTION), id)
end

-- Deletes an alias if its task is gone. A task may have any number of them, so they are not deleted with it.
function merges.check(id)
  local survivor, _, finished_at = merges.find(id)
  if survivor then
    redis.call('ZADD', KEY.mergeChecks, digits(math.max((finished_at or now) + RETENTION, now + RECHECK_MS)), id)
  else
    redis.call('HDEL', KEY.merges, id)
    redis.call('ZREM', KEY.mergeChecks, id)
  end
end

-- -> the number of aliases checked
function merges.expire(max)
  local due = redis.call('ZRANGEBYSCORE', KEY.mergeChecks, '-inf', now, 'LIMIT', 0, max)
  for _, id in ipairs(due) do
    merges.check(id)
  end
  return #due
end

return merges
