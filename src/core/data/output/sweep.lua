#!lua flags=allow-oom
-- Deletes chunks and log lines whose time has come, and schedules the next check of the others.
--
-- ARGV[2..4]: how long chunks and tasks are kept after the end, and the time between two checks, all in ms
-- ARGV[5]: 1 to keep the streams with a model's answer as long as their tasks | 0
-- ARGV[6..], for a review: 1 to delete only the output of deleted tasks | 0, then the entries to check, due or not
-- Reply: 1 if more may remain | 0

-- @include base/redis/clock
-- @include common

local RETENTION, TASK_RETENTION, RECHECK_MS = tonumber(ARGV[2]), tonumber(ARGV[3]), tonumber(ARGV[4])
local KEEPS_ANSWERS = ARGV[5] == '1'
local MAX_TASKS, STEP = 250, 100
local now = math.floor(redis_time_us() / 1000)
local records_left = 2000

-- -> the state and end time of a run, or else of a task; nothing if neither is stored
local function run_or_task(id)
  local run = HMGET(KEY.run(id), RUN.state, RUN.finished_at)
  if run.state then return run.state, run.finished_at end
  local task = HMGET(KEY.task(id), TASK.state, TASK.finished_at)
  return task.state, task.finished_at
end

-- A task that has failed may be replayed, and then continues its stream.
local function expires_at(state, finished_at)
  if not state then return 0 end
  return (state == 'completed' or state == 'cancelled') and finished_at + RETENTION or math.huge
end

-- -> false if records remain
local function delete_records(channel, id, root)
  while records_left > 0 do
    local last, count = delete_oldest(channel, id, root, STEP)
    if not last then return true end
    records_left = records_left - count
    if channel == 'chunks' then mark_gone(id, root, last, digits(now + RECHECK_MS)) end
  end
  return false
end

local function has_answer(id) return redis.call('HEXISTS', KEY.outputState('chunks', id), OUTPUT.answered) == 1 end

-- -> false if records remain
local function check(member, only_deleted)
  local channel, id = string.match(member, '^(%S+) (.*)$')
  local key = KEY.outputState(channel, id)
  local root = redis.call('HGET', key, OUTPUT.root) or id
  local task = HMGET(KEY.task(id), TASK.state, TASK.finished_at)
  if task.state and only_deleted then return true end
  local expires = task.state and math.huge or 0
  local expires_early = channel == 'chunks'
    and not (task.state and KEEPS_ANSWERS and (has_answer(id) or has_answer(root)))
  if task.state and expires_early then
    expires = math.max(expires_at(task.state, task.finished_at), expires_at(run_or_task(root)))
  end
  if expires <= now and not delete_records(channel, id, root) then return false end
  if task.state or run_or_task(id) then
    local check_at = now + RECHECK_MS
    if expires_early and expires > now then
      check_at = math.min(expires, check_at)
    elseif task.finished_at then
      -- Most output belongs to finished tasks, and stays as long as they do.
      check_at = math.max(check_at, task.finished_at + TASK_RETENTION)
    end
    redis.call('ZADD', KEY.outputDue, 'XX', digits(check_at), member)
  else
    redis.call('UNLINK', key)
    redis.call('ZREM', KEY.outputDue, member)
    redis.call('ZREM', KEY.outputUnmerged, id)
  end
  return true
end

local is_review = ARGV[6]
local due = is_review and { unpack(ARGV, 7) }
  or redis.call('ZRANGEBYSCORE', KEY.outputDue, '-inf', digits(now), 'LIMIT', 0, MAX_TASKS)
for _, member in ipairs(due) do
  if not check(member, is_review == '1') then return 1 end
end
return not is_review and #due == MAX_TASKS and 1 or 0
