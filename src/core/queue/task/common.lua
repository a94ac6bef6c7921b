-- What all task scripts share.
--
-- ARGV[1..3], in every script:
--   prefix of all keys
--   the time in ms (set only by tests) | '': use the Redis clock
--   the retention period of finished runs, in ms
-- A script's own arguments start at ARGV[4]. Scripts ignore KEYS: a script knows which keys it needs only after it has
-- read a task, so it builds them itself (docs/internals/adr/0014).
--
-- Each feature's keys.ts declares its keys, such as KEY.timers and KEY.task(id), and the fields of its hashes, such as
-- TASK.state. `local task = HMGET(key, TASK.state, TASK.token)` reads fields into task.state and task.token, which are
-- false if unset.
--
-- `policies.NAME(...)` runs the code that policies attach at that point (docs/internals/adr/0035). A directive
-- `@hook` declares each such point. A task that no policy concerns passes them all unchanged.

-- @include base/redis/now
-- @include base/redis/digits
-- @include base/redis/lazy
-- @include ids
-- @include base/redis/lists
-- @include core/registry/instance-codec
-- @include core/queue/routing/route-codec
-- @include entry-codec

local RETENTION = tonumber(ARGV[3])
local NOW = digits(now)

-- The caller that receives a ready task publishes its message. Without a confirm by this time, a manager does.
local DISPATCH_MS = 2000
-- deliver/rules/outbox.ts defines these, the first as RECHECK_MS.
local READY_CHECK_MS, DEFERRED_MS, MAX_UNDEFERRED_MS = 600000, 86400000, 660000
-- The maximum number of dependents released per call. That takes Redis about 5 ms, so other clients wait less than 50
-- ms even on a busy machine.
local BUDGET = 250
-- Larger outputs are omitted from notices, and waiters fetch them.
local NOTICE_BYTES = 16384

-- From the stored names of fields to their names in scripts. Building the table of all fields costs as much as reading
-- a task, so that waits until a task has an unusual one.
local usual_names, all_names
local function name_of_unusual(stored)
  all_names = all_names or NAMES(TASK)
  return all_names[stored] or stored
end

-- `stored`: field, value, field, value, ...
local function to_task(stored)
  usual_names = usual_names or USUAL_NAMES(TASK)
  -- Presized, because a table is copied each time it grows.
  local task = {
    state = nil,
    capability = nil,
    priority = nil,
    max_attempts = nil,
    owner = nil,
    traceparent = nil,
    submitted_at = nil,
    ready_at = nil,
    attempt = nil,
  }
  for i = 1, #stored, 2 do
    task[usual_names[stored[i]] or name_of_unusual(stored[i])] = stored[i + 1]
  end
  return task
end

-- Reads a whole task. Most fields are usually unset, so this is cheaper than requesting many by name.
local function read_task(id) return to_task(redis.call('HGETALL', KEY.task(id))) end

-- TASK.digest of a task that was stored from its message, because another program published it or Redis lost it.
local FROM_MESSAGE = 'adopted'
-- TASK.queued_for, instead of an attempt: RabbitMQ may yet confirm a message for the task.
local UNCONFIRMED = '0'

-- A task that is not stored counts as ended.
local function is_final(state) return not state or state == 'completed' or state == 'dead' or state == 'cancelled' end

-- Whether the code that has this token may write. `task` needs the fields state, token and resident.
local function accepts_token(task, token) return (task.state == 'running' or task.resident) and task.token == token end

-- Whether a task has the kind of id that compensation tasks have (rules/of-workflow.ts).
local function has_undo_key(id) return string.find(id, '[.-]undo%-%d+$') ~= nil end

local function next_attempt(task) return (tonumber(task.attempt) or 0) + 1 end

-- Matches the priority in a body. The field precedes all text that users choose.
local PRIORITY_IN_BODY = '"priority":"P(%d)"'

-- Buffers index changes by key, for scripts that change many tasks: one command per call costs Redis less than one per
-- task. The caller must call write_index before the index is read.
local function collect(list, key, value, another)
  local values = list[key] or {}
  list[key] = values
  values[#values + 1] = value
  values[#values + 1] = another
end

local function write_index(command, list)
  for key, values in pairs(list) do
    redis.call(command, key, unpack(values))
    list[key] = nil
  end
end

-- JSON notices to instances. flush_notices publishes them at the end of a script, as one message per instance.
local notices = {}
local function notify(instance, json)
  if not instance or instance == '' then return end
  local list = notices[instance] or {}
  notices[instance] = list
  local size = #list
  list[size + 1], list[size + 2] = size == 0 and '[' or ',', json
end

-- The described tasks that this call has made ready (deliver/place.lua), and whether they have several classes.
-- A script that ends with assign_all sets `will_assign`. The dependents that it releases are then `unindexed`, by id, so
-- that one which starts in the same call never enters the indexes of waiting tasks.
local placed = { tasks = {}, is_mixed = false, will_assign = false, unindexed = {} }

local function flush_notices()
  if placed.is_mixed or is_loaded('lists') then lazy.lists.announce() end
  for instance, list in pairs(notices) do
    -- Concatenate once, because Lua reads every byte of each string that it creates.
    list[#list + 1] = ']'
    redis.call('PUBLISH', KEY.instanceChannel(instance), table.concat(list))
    notices[instance] = nil
  end
end

local function log_end(reader, target)
  if redis.call('EXISTS', KEY.endLog(reader)) == 1 then
    redis.call('RPUSH', KEY.endLog(reader), encode_end(NOW, target))
  end
end

-- Sends the outcome of a task or run to its owner and, if it is `watched`, to its watchers. The watcher '#<task id>'
-- stands for that task's log of ends (follow.lua).
local function notify_watchers(id, owner, watched, json)
  notify(owner, json)
  if not watched then return end
  local key = KEY.watchers(id)
  local others = redis.call('SMEMBERS', key)
  if #others > 0 then
    for _, watcher in ipairs(others) do
      local reader = string.match(watcher, '^#(.+)$')
      if reader then
        lazy.log_end(reader, id)
      elseif watcher ~= owner then
        notify(watcher, json)
      end
    end
    redis.call('DEL', key)
  end
end

-- @policies shared

-- Makes up to `budget` tasks ready that were waiting for something that this call has freed. -> the remaining budget
-- @hook admit(budget, ready) return budget

-- Writes what the policies have buffered, and leaves to a manager what `admit` has not done. Call it at the end of a
-- script.
-- @hook flush()

-- The stored state of a task that is not running has changed, or a field that decides what it waits for.
-- `task`: its record, if the caller has kept that current. `unsaved`: for a task that is being submitted, the fields and
-- values that the caller stores afterwards, to which a policy may append.
-- @hook changed(id, task, unsaved)

local function index_ready(id, task, check_at)
  placed.unindexed[id] = nil
  policies.changed(id, task)
  redis.call('ZADD', KEY.ready(task.priority), check_at or digits(now + DISPATCH_MS), id)
end

local function index_placed()
  placed.will_assign = false
  for _, described in ipairs(placed.tasks) do
    local id = described.id
    local is_waiting = placed.unindexed[id] and redis.call('HGET', KEY.task(id), TASK.state) == 'ready'
    if is_waiting then index_ready(id, described.record) end
  end
end

local is_buffering = false

-- Calls `act`, then `write` to flush the buffered changes. `write` runs even if `act` fails, because Redis does not
-- roll back, and the notices of those changes are then sent too.
local function write_after(act, write)
  is_buffering = true
  local is_done, problem = pcall(act)
  is_buffering = false
  policies.flush()
  write()
  if is_done then return end
  lazy.index_placed()
  flush_notices()
  -- pcall() returns a Redis error as a string ('OOM ...'). Rethrowing it as a table preserves its code.
  error(string.match(problem, '^%u+ ') and { err = problem } or problem, 0)
end

-- A new task has its id and its fields.
-- @hook accepted(id, task)

-- A task is about to leave a state: 'blocked', 'suspended', or 'ended', in which case `task` is nil.
-- @hook leaving(id, task, state)

-- The state of a run is now 'open', 'ended', or 'deleted': with PostgreSQL, the last run of the tree `id` is gone.
-- `first`: for 'open', the id of its first task, which is stored.
-- @hook run_changed(id, state, first)

-- Stores a state in which a task waits, with any further fields and values. A timer must be set before.
local function store_waiting(id, state, ...)
  redis.call('HSET', KEY.task(id), TASK.state, state, ...)
  policies.changed(id)
end

-- KEY.approvals indexes the tasks awaiting approval, longest waiting first. `approval` is the field TASK.approval, which
-- only tasks that need an approval have.
local function stop_asking(id, approval)
  if not approval or tonumber(approval) == 0 then return end
  redis.call('ZREM', KEY.approvals, encode_approval(id, approval))
  redis.call('HSET', KEY.task(id), TASK.approval, 0)
end

-- The effect '#asked' has a digest of the only question that a task has asked, or '' once it has asked several.
local function note_question(id, question)
  local effects, digest = KEY.once(id), redis.sha1hex(question)
  local first = redis.call('HGET', effects, '#asked')
  redis.call('HSET', effects, '#asked', (not first or first == digest) and digest or '')
end

local function ask_for_approval(id, since)
  local key = KEY.task(id)
  stop_asking(id, redis.call('HGET', key, TASK.approval))
  redis.call('HSET', key, TASK.approval, string.format('%.0f', since))
  redis.call('ZADD', KEY.approvals, 0, encode_approval(id, since))
end

-- Requests a blocked task's approval if that is its only remaining wait.
local function ask_if_last(id, approval, since)
  local open = KEY.open(id)
  if tonumber(approval) == 0 and redis.call('SCARD', open) == 1 and redis.call('SISMEMBER', open, '#approval') == 1 then
    ask_for_approval(id, since)
  end
end

-- Deletes the targets of a task's last suspension, which a cached task keeps while it runs.
local function forget_targets(id, task)
  redis.call('UNLINK', KEY.open(id))
  if task.cached then redis.call('HDEL', KEY.task(id), TASK.cached) end
  task.cached = nil
end

-- @include core/queue/deliver/place
-- @include expiration

-- A task has nothing else to wait for. A policy that makes it wait must later call make_ready or place_ready.
-- `unsaved`: for a task that is being submitted, the fields and values that the caller stores afterwards.
-- -> the state in which it waits: 'limited', or 'ready' if it is withheld | nil
-- @hook wait(id, task, unsaved)

-- Makes a task ready, unless a policy makes it wait. `task`: the result of read_task, if already read.
local function make_ready(id, ready, task)
  task = task or read_task(id)
  -- A task that was withheld keeps its age.
  task.ready_at = task.state == 'ready' and task.ready_at or NOW
  local state = policies.wait(id, task)
  if state then return store_waiting(id, state) end
  place_ready(id, task, ready)
end

-- Makes a task wait while the work that it has replaced may still be running (submit/replace.lua). -> whether it waits
local function waits_for_replaced(id, task)
  if redis.call('EXISTS', KEY.replaced(task.replaces)) == 0 then return false end
  -- The compensation of a replaced run is what the others wait for.
  if task.in_run and redis.call('HGET', KEY.run((split(id))), RUN.replaced_by) then return false end
  redis.call('SADD', KEY.open(id), '#replaced')
  redis.call('RPUSH', KEY.successors(task.replaces), id)
  return true
end

-- Called when a blocked task's last wait ends. The task becomes ready, or scheduled if it must not start yet.
-- `task`: as for make_ready.
local function unblock(id, ready, task)
  task = task or read_task(id)
  if task.continues and lazy.upstream(id, task) then return end
  begin_expiration(id, task, now)
  if task.replaces and lazy.waits_for_replaced(id, task) then return store_waiting(id, 'blocked') end
  policies.leaving(id, task, 'blocked')
  local not_before = tonumber(task.not_before or '')
  if not_before and not_before > now then
    redis.call('ZADD', KEY.timers, not_before, id)
    store_waiting(id, 'scheduled')
  else
    make_ready(id, ready, task)
  end
end

-- A task is not started after its deadline; a manager ends it soon.
local function is_late(deadline) return deadline and tonumber(deadline) <= now end

-- A task restored from its message after the store was emptied belongs to no run, even if its id names one. Only such a
-- task has both a key in its id and a digest.
local function is_alone(id, digest) return digest and string.find(id, '.', 1, true) end

-- The targets (task ids and '#run:<id>') that this call finished and that suspended tasks are waiting for.
-- suspended.lua resumes those tasks.
local awaited_ends = {}
-- Resumes those tasks, and releases the next task of each order key whose head ended.
local function resume_waiters(ready)
  if is_loaded('order') then lazy.order.advance(ready) end
  if #awaited_ends > 0 then lazy.suspended.resume_waiters(ready) end
end

-- Whether a task's run is still being submitted. If so, the task is not yet accepted and may gain dependents.
local function is_open(id)
  local run = split(id)
  if redis.call('HGET', KEY.run(run), RUN.state) ~= 'open' then return false end
  return not is_alone(id, redis.call('HGET', KEY.task(id), TASK.digest))
end

-- A label may contain a lone surrogate (a truncated emoji), which JSON.stringify writes as \ud83d and cjson rejects, so
-- surrogates are replaced.
local function decode_labels(json) return cjson.decode((string.gsub(json, '\\ud[89a-f]%x%x', '\\ufffd'))) end

local function workflow_type(labels) return labels and decode_labels(labels).workflow_type or '' end

-- Marks a new or reopened run as running.
local function mark_run_running(run)
  local key = KEY.run(run)
  redis.call('HSET', key, RUN.state, 'running')
  redis.call('HDEL', key, RUN.finished_at)
  redis.call('ZREM', KEY.retention, run)
  local of_run = HMGET(key, RUN.labels, RUN.unique, RUN.replaced_by)
  redis.call('HSET', KEY.underway, run, workflow_type(of_run.labels))
  local takes_key = of_run.unique and not of_run.replaced_by and not redis.call('HGET', KEY.uniques, of_run.unique)
  if takes_key then redis.call('HSET', KEY.uniques, of_run.unique, run) end
end

-- The name under which the last holder of a key with `replace` is remembered, like a key with a fixed window.
local function last_holder_key(digest) return digest .. '^' end

-- Call before a task or run with `replace` releases its key. What it leaves behind, such as descendants or dead
-- letters, is then replaced by the next submission too.
local function remember_holder(id, digest, has_completed)
  local DEAD_LETTER_MS = 30 * 86400000
  if redis.call('HGET', KEY.uniques, digest) ~= id then return end
  local ends = now + math.max(RETENTION, has_completed and 0 or DEAD_LETTER_MS)
  redis.call('HSET', KEY.uniques, last_holder_key(digest), id)
  redis.call('ZADD', KEY.windows, 'GT', digits(ends), last_holder_key(digest))
end

-- The field that counts the entries of a task or run in the outbox of replies. -> its key and name
local function owed_replies(id)
  if redis.call('EXISTS', KEY.task(id)) == 1 then return KEY.task(id), TASK.replies_owed end
  return KEY.run(id), RUN.replies_owed
end

-- Adds a request for a reply to the outbox, or moves it to `due_at`. Its entries retain a task or run.
-- `id`: the task or run | '' for a request that contains its reply
local function add_reply(id, request, due_at)
  local is_new = redis.call('ZADD', KEY.replies, digits(due_at), encode_task_entry(id, request)) == 1
  if not is_new or id == '' then return end
  local key, field = owed_replies(id)
  redis.call('HINCRBY', key, field, 1)
end

-- Whether a durable subscription or a trigger receives the event, which then belongs in the outbox (owed-events.ts).
local durable_events
local function has_durable_reader(event)
  if not durable_events then
    durable_events = {}
    local readers = redis.call('HGETALL', KEY.eventReaders)
    for i = 1, #readers, 2 do
      durable_events[string.match(readers[i], '%S+')] = true
    end
  end
  return durable_events[event]
end

local function owe_event(id, event, data)
  local fields = data and ',"data":' .. cjson.encode(data) or ''
  add_reply(id, '{"event":"' .. event .. '","at":' .. NOW .. fields .. '}', now)
end

-- Whether a manager archives finished trees, and so wants each run that ends in KEY.archiveDue (archive/lua/watch-ends.lua).
local archives_until
local function is_archiving()
  archives_until = archives_until or tonumber(redis.call('HGET', KEY.archived, '#until')) or 0
  return archives_until >= now
end

local function finish_run(id)
  local key = KEY.run(id)
  local run = HMGET(
    key,
    RUN.failed,
    RUN.owner,
    RUN.watched,
    RUN.submitted_at,
    RUN.labels,
    RUN.awaited,
    RUN.name,
    RUN.unique,
    RUN.replaces,
    RUN.replaced_by,
    RUN.reply
  )
  local state = (tonumber(run.failed) or 0) > 0 and 'failed' or 'completed'
  redis.call('HSET', key, RUN.state, state, RUN.finished_at, now)
  policies.run_changed(id, 'ended')
  redis.call('ZADD', KEY.retention, now + RETENTION, id)
  if is_archiving() then redis.call('ZADD', KEY.archiveDue, NOW, id) end
  redis.call('HDEL', KEY.underway, id)
  if run.awaited then awaited_ends[#awaited_ends + 1] = encode_target('run', id) end
  if run.replaces then lazy.remember_holder(id, run.unique, state == 'completed') end
  if run.unique and redis.call('HGET', KEY.uniques, run.unique) == id then
    redis.call('HDEL', KEY.uniques, run.unique)
  end
  if run.reply then lazy.add_reply(id, run.reply, now) end
  if run.name then
    redis.call('ZADD', KEY.namedEnds, NOW, id)
    -- Retention removes the entry of a run, but the archive does not.
    local surplus = redis.call('ZRANGE', KEY.namedEnds, -10001, -10001)[1]
    if surplus then redis.call('ZREM', KEY.namedEnds, surplus) end
  end
  local ms = now - (tonumber(run.submitted_at) or now)
  -- For logs and metrics. The caller may be a CLI command that has neither, so a manager consumes this list. If no
  -- manager is running, the oldest entries are dropped.
  local ending = { run = id, status = state, ms = ms, type = workflow_type(run.labels) }
  ending.replacedBy = run.replaced_by or nil
  if run.name then
    ending.name, ending.labels = run.name, run.labels
  end
  if has_durable_reader('run.finished') then
    lazy.owe_event(id, 'run.finished', ending)
    ending.isAnnounced = true
  end
  redis.call('RPUSH', KEY.endings, cjson.encode(ending))
  redis.call('LTRIM', KEY.endings, -10000, -1)
  notify_watchers(id, run.owner, run.watched, '{"kind":"run_ended","run":"' .. id .. '","status":"' .. state .. '"}')
end

-- Retains a task for as long as submissions with its unique key return its id.
local function keep_for_key(id, until_ms) redis.call('ZADD', KEY.kept(id), NOW, '#key:' .. digits(until_ms)) end

-- Releases a task's unique key, unless another task now holds it. `unique`: the field TASK.unique.
local function release_unique(id, unique)
  local _, digest = decode_unique(unique)
  if redis.call('HGET', KEY.uniques, digest) == id then redis.call('HDEL', KEY.uniques, digest) end
end

-- Whether a task ended because a dependency did not complete. Redriving the dependency revives it.
local function ended_by_dependency(state, reason)
  return (state == 'dead' or state == 'cancelled') and reason and string.sub(reason, 1, 11) == 'dependency_'
end

-- Whether a finished task fails its run. A skipped one is cancelled, but does not.
local function is_failure(state, reason)
  return state ~= 'completed' and reason ~= 'skipped' and reason ~= 'skipped_by_request'
end

-- Whether the dependents of a task may start under every rule.
local function is_passed(state, reason) return state == 'completed' or reason == 'skipped_by_request' end

-- Whether an operator has skipped or completed a task whose tree has not stopped yet (control/resolve.lua).
local function is_still_stopping(id, reason)
  local is_resolved = reason == 'skipped_by_request' or reason == 'completed_by_request'
  return is_resolved and redis.call('EXISTS', KEY.replaced(id)) == 1
end

-- Whether a finished task can be reopened.
local function can_reopen(state, reason) return state == 'dead' or ended_by_dependency(state, reason) end

-- Removes an ended attempt's timeout, leaving only the task's deadline.
local function drop_timeout(id, timeout, deadline)
  if not timeout then return end
  if deadline then
    redis.call('ZADD', KEY.deadlines, deadline, id)
  else
    redis.call('ZREM', KEY.deadlines, id)
  end
end

-- @include history
