-- Decides whether a finished run is deleted, and deletes it. Included by expire.lua and review.lua.
--
-- The score of a run in `retention` is only the time of its next check. Its end time and the policy decide.
-- ARGV[4..]: the maximum number of tasks to delete, 1 with PostgreSQL | 0

-- @include core/queue/task/common
-- @include core/queue/task/run-indexes
-- @lazy tombstones

local max, has_postgres = tonumber(ARGV[4]), ARGV[5] == '1'
local visited, deleted = 0, 0
local retention, burying = KEY.retention, KEY.burying

-- A dead letter is built from its task's record, so a run with an unpublished one is kept and rechecked after this
-- time.
local LATER_MS = 60000
-- The time between checks of a run that an indexed dead letter or a waiting handler needs.
local NEEDED_CHECK_MS = math.min(RETENTION, 3600000)

-- Whether a task has a dead letter that retains it. A message holds no dependencies, dependents or request for a reply,
-- so only a task without them can be replayed without its record. An id with a key may have been part of a run.
-- `was_read`: a handler has read its failure, so the record is needed in any case.
local function has_letter(id, was_read)
  local key = KEY.task(id)
  local task = HMGET(key, TASK.state, TASK.deaths, TASK.finished_at, TASK.retired_by, TASK.in_run, TASK.reply)
  if task.state ~= 'dead' or not task.deaths or task.retired_by then return false end
  local is_alone = not was_read and not task.in_run and split(id) == id
  if is_alone and not task.reply then return false end
  return tonumber(redis.call('ZSCORE', KEY.letters, id .. ':' .. task.deaths)) == tonumber(task.finished_at)
end

-- The number of tasks checked for dead letters per call (over all runs) and per command.
local MAX_CHECKED, CHECK_BATCH_SIZE = 5000, 1000
local checked = 0
-- The whole run is checked before any of it is deleted.
-- -> the time of the next check | false: it has no dead letter | nil: the run is long, and the next call continues
-- `is_kept`: another check for each task of a run with failures. If it holds, the result is true.
local function waits_for_letter(id, run_key, members, may_have_letter, is_kept)
  if not may_have_letter and redis.call('EXISTS', burying) == 0 then return false end
  local from = members and tonumber(redis.call('HGET', run_key, RUN.letters_checked)) or 0
  local size = members and redis.call('LLEN', members) or 1
  local to = math.min(size, from + MAX_CHECKED - checked)
  checked = checked + to - from
  for first = from, to - 1, CHECK_BATCH_SIZE do
    local ids = members and redis.call('LRANGE', members, first, math.min(to, first + CHECK_BATCH_SIZE) - 1) or { '' }
    for i, key in ipairs(ids) do
      ids[i] = join(id, key)
    end
    for i, score in ipairs(redis.call('ZMSCORE', burying, unpack(ids))) do
      if score then return now + LATER_MS end
      if may_have_letter and has_letter(ids[i]) then return now + NEEDED_CHECK_MS end
      if may_have_letter and is_kept and is_kept(ids[i]) then return true end
    end
  end
  if to == size then return false end
  redis.call('HSET', run_key, RUN.letters_checked, to)
  return nil
end

-- Whether a failure that a handler has read retains the run `id`, which is that of the handler or of the failed work.
local function is_failure_replayable(failed, id)
  if failed ~= id and redis.call('HGET', KEY.run(failed), RUN.state) == 'failed' then return true end
  return redis.call('ZSCORE', burying, failed) or has_letter(failed, true)
end

-- Waiting handlers reread this run's results on every attempt, including after a replay, so the run is retained as long
-- as their tasks.
-- -> the time of the next check | nil: this task does not need it
local function reads_until(id, reader, cutoff)
  local key_ends = tonumber(string.match(reader, '^#key:(%d+)') or '')
  if key_ends then return key_ends > now and key_ends or nil end
  local failed = string.match(reader, '^#failure:(%S*)')
  if failed then return is_failure_replayable(failed, id) and now + NEEDED_CHECK_MS or nil end
  local task = HMGET(KEY.task(reader), TASK.state, TASK.finished_at)
  if not task.state then return nil end
  if not task.finished_at then return now + NEEDED_CHECK_MS end
  if tonumber(task.finished_at) > cutoff then return task.finished_at + RETENTION end
  if has_letter(reader) then return now + NEEDED_CHECK_MS end
end

-- -> the time of the next check | nil: no task needs the run
local function needed_until(id)
  local readers = KEY.kept(id)
  for _ = 1, 100 do
    local reader = redis.call('ZRANGE', readers, 0, 0)[1]
    if not reader then return nil end
    local later = reads_until(id, reader, now - RETENTION)
    if later then return later end
    redis.call('ZREM', readers, reader)
  end
  return now
end

-- Whether a task of the run is in its grace period.
local stopping
local function has_stopping_task(id)
  stopping = stopping or lazy.grace.tasks_and_runs()
  return stopping[id]
end

local function delete(id)
  lazy.tombstones.add(id)
  redis.call('UNLINK', KEY.task(id), KEY.body(id), KEY.outcome(id), KEY.open(id), KEY.after(id), KEY.dependents(id))
  redis.call('UNLINK', KEY.watchers(id), KEY.fallen(id), KEY.history(id), KEY.once(id), KEY.handoffs(id))
  -- Tasks that are still waiting for this one resume at a manager's next check.
  redis.call('UNLINK', KEY.waiters(id), KEY.kept(id), KEY.endLog(id))
  redis.call('ZREM', KEY.deadlines, id)
  redis.call('ZREM', KEY.releasing, id)
  deleted = deleted + 1
end

local function is_exhausted() return visited >= max or checked >= MAX_CHECKED end

-- A standalone task has no run state, and no list of members.
local function members_of(id, run) return run.state and KEY.members(id) end

-- By id that read_run has read: whether it is a standalone task with a request for a reply, and has one in the outbox.
local keeps_request, owes_reply = {}, {}

local function read_run(id)
  local run = HMGET(KEY.run(id), RUN.state, RUN.half_deleted, RUN.failed, RUN.finished_at, RUN.replies_owed, RUN.name)
  owes_reply[id] = (tonumber(run.replies_owed) or 0) > 0
  if not run.state then
    local task = HMGET(KEY.task(id), TASK.finished_at, TASK.reply, TASK.replies_owed)
    run.finished_at = task.finished_at
    keeps_request[id], owes_reply[id] = task.reply, (tonumber(task.replies_owed) or 0) > 0
  end
  run.finished_at = tonumber(run.finished_at or '')
  return run
end

local function letter_check(id, run, is_kept)
  local has_failures = (tonumber(run.failed) or 0) > 0 or split(id) ~= id or keeps_request[id]
  return waits_for_letter(id, KEY.run(id), members_of(id, run), has_failures, is_kept)
end

local function first_task(id, run)
  return run.state and join(id, redis.call('LINDEX', members_of(id, run), 0) or '') or id
end

-- The marks of a cancelled tree are checked again when tasks that they cover are deleted.
local has_marks
local function check_marks(id, run)
  if has_marks == nil then has_marks = redis.call('EXISTS', KEY.sweeps) == 1 end
  if not has_marks then return end
  local root = redis.call('HGET', KEY.task(first_task(id, run)), TASK.root) or split(id)
  redis.call('ZADD', KEY.sweeps, 'XX', 'LT', NOW, root)
end

-- Call when a run's tasks are deleted.
local function forget_run(id)
  local indexes = has_postgres and redis.call('HGET', KEY.indexed, id)
  unindex_run(id)
  if not has_postgres then return end
  local function forget_if_empty(root)
    local tree = KEY.tree(root)
    if redis.call('EXISTS', tree, KEY.task(root), KEY.run(root)) == 0 then policies.run_changed(root, 'deleted') end
  end
  forget_if_empty(id)
  for root in string.gmatch(indexes or '', 'tree:{(.-)}') do
    forget_if_empty(root)
  end
end

-- Deletes as many tasks of a run as `max` allows. Any sweep deletes the rest. -> whether the run is gone
local function delete_run(id, run)
  check_marks(id, run)
  if run.state then
    local run_key = KEY.run(id)
    local keys = redis.call('LPOP', members_of(id, run), max - visited) or {}
    visited = visited + #keys
    for _, key in ipairs(keys) do
      -- Tasks that were never accepted did not end, so they may still be in these indexes.
      if run.state == 'open' then
        stop_asking(join(id, key), redis.call('HGET', KEY.task(join(id, key)), TASK.approval))
        redis.call('HDEL', KEY.task(join(id, key)), TASK.state)
        policies.changed(join(id, key))
      end
      delete(join(id, key))
    end
    if redis.call('LLEN', members_of(id, run)) > 0 then
      redis.call('HSET', run_key, RUN.half_deleted, 1)
      redis.call('ZADD', retention, 'LT', NOW, id)
      return false
    end
    redis.call(
      'DEL',
      run_key,
      KEY.kept(id),
      KEY.waiters(encode_target('run', id)),
      KEY.watchers(id),
      KEY.dependents(id),
      KEY.reviving(id)
    )
    redis.call('ZREM', KEY.releasing, id)
    if run.name then redis.call('ZREM', KEY.namedEnds, id) end
    -- Versions before format 1 left the entries of ended runs.
    redis.call('HDEL', KEY.underway, id)
  else
    visited = visited + 1
    delete(id)
  end
  redis.call('ZREM', retention, id)
  redis.call('ZREM', KEY.runs, id)
  forget_run(id)
  return true
end
