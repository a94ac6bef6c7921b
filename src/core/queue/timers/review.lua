#!lua flags=allow-oom
-- Schedules the checks of finished runs by the policy, or purges runs.
--
-- ARGV[4..]:
--   the maximum number of tasks to delete
--   1 with PostgreSQL | 0
--   purge what ended before this ms | ''
--   1 for a dry run | 0
--   the capabilities whose queues are empty, each surrounded by spaces
--   run ids
-- Reply: how many of the runs are dealt with; the numbers of deleted runs and tasks; of needed, replayable and queued runs

-- @include core/queue/task/prelude
-- @include core/queue/task/run-indexes
-- @include expiry

local before, is_dry, drained = tonumber(ARGV[6]), ARGV[7] == '1', ARGV[8]
local runs, tasks, needed, replayable, queued = 0, 0, 0, 0, 0

-- Whether a task ended while its message was in RabbitMQ, and that may still be there. Its input would then survive the
-- purge.
local function is_queued(id)
  local task =
    HMGET(KEY.task(id), TASK.state, TASK.capability, TASK.ready_at, TASK.started_at, TASK.due_at, TASK.assigned_to)
  if task.state ~= 'cancelled' and task.state ~= 'dead' then return false end
  local started_at, due_at = tonumber(task.started_at or 0), tonumber(task.due_at or 0)
  if due_at > now then return true end
  if not task.assigned_to and is_listed_in(drained, task.capability, ' ') then return false end
  if due_at > started_at then return true end
  return tonumber(task.ready_at or 0) > started_at and redis.call('HEXISTS', KEY.leftovers, task.capability) == 1
end

local function is_read(id)
  for _, reader in ipairs(redis.call('ZRANGE', KEY.kept(id), 0, -1)) do
    if reads_until(id, reader, before - 1) then return true end
  end
end

-- A handler that runs again finds the tasks that it has submitted by their ids, and would otherwise repeat them.
local function is_below_unfinished(id, run)
  local task = HMGET(KEY.task(first_task(id, run)), TASK.root, TASK.parent, TASK.ancestors)
  if task.root and redis.call('HGET', KEY.run(task.root), RUN.state) == 'running' then return true end
  for above in string.gmatch((task.root or '') .. ' ' .. (task.ancestors or '') .. ' ' .. (task.parent or ''), '%S+') do
    local ancestor = HMGET(KEY.task(above), TASK.state, TASK.finished_at)
    if ancestor.state and not ancestor.finished_at then return true end
  end
end

-- The reply that a task or run still owes, if it is the only one and has failed to reach the queue of a single process.
-- Such a queue may be gone permanently. -> its entry in the outbox | nil
local function abandoned_reply(id, run)
  local key, field = owed_replies(id)
  local request = keeps_request[id] or run.state and redis.call('HGET', key, RUN.reply)
  if not request or redis.call('HGET', key, field) ~= '1' then return nil end
  local entry = encode_task_entry(id, request)
  local is_of_process = string.find(cjson.decode(request).queue, '%.replies%.[^:]+:')
  return is_of_process and redis.call('HEXISTS', KEY.failedReplies, entry) == 1 and entry or nil
end

-- -> whether the run is dealt with
local function purge(id, run)
  if run.half_deleted then return is_dry or delete_run(id, run) end
  if not run.finished_at or run.finished_at >= before then return true end
  local waits = letter_check(id, run, is_queued)
  if waits == nil then return false end
  if run.state then redis.call('HDEL', KEY.run(id), RUN.letters_checked) end
  local abandoned = owes_reply[id] and abandoned_reply(id, run)
  local is_owed = owes_reply[id] and not abandoned
  if waits == true or not waits and not run.state and is_queued(id) then
    queued = queued + 1
  elseif waits then
    replayable = replayable + 1
  elseif is_owed or is_read(id) or is_below_unfinished(id, run) or has_stopping_task(id) then
    needed = needed + 1
  else
    runs, tasks = runs + 1, tasks + (run.state and redis.call('LLEN', members_of(id, run)) or 1)
    if is_dry then return true end
    if abandoned then
      redis.call('ZREM', KEY.replies, abandoned)
      redis.call('HDEL', KEY.failedReplies, abandoned)
    end
    return delete_run(id, run)
  end
  return true
end

local done = 0
for i = 9, #ARGV do
  local id = ARGV[i]
  local run = read_run(id)
  if before then
    if is_exhausted() or not purge(id, run) then break end
  elseif run.finished_at and not run.half_deleted then
    redis.call('ZADD', retention, 'XX', digits(run.finished_at + RETENTION), id)
  end
  done = done + 1
end
return { done, runs, tasks, needed, replayable, queued }
