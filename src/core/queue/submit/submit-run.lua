-- Stores a run of several tasks in one or more calls, or adds tasks to an existing run. No task is ready until the last
-- call.
--
-- ARGV[4..], as written by `runHead` in arguments.ts:
--   run
--   mode: "new": the first call | "more": a later call | "append": add tasks, all in one call
--   last: 1 if this is the last call | 0
--   total: the number of tasks in the run; for append, in this call
--   digest of the submission
--   owner: instance to notify when the run ends
--   labels: JSON
--   assigns: 1 if its initial tasks may be assigned to agents with free slots | 0
--   indexes: as run-indexes.lua reads them
--   same_tenant: RUN.same_tenant of a new run | 0
--   lineage: the ancestors of its tasks, as cancel-gate.lua reads them
--   ordered: JSON, [order key, number of this call's tasks with it] for each key | ''
--   watermark: as watermark.lua reads it
--   subjects: for new work, JSON of the distinct [capability] or [capability, tenant] of its tasks | ''
--   terms: JSON | '', with those of these that are set:
--     fields: for the record of a new run: field, value, field, value ...
--     unique: the digest of its unique key
--     replaces: true if it replaces the holder of that key
--     added: [name, value] of the labels that were added to its tasks
--     is_early: true if another caller must store the run
--   shared: an argument count, then field, value, field, value ... for the record of every task
-- Then records, as written by `chunkRun` in arguments.ts; '' where unset. A task:
--   'T', key, body, deadline, "approval" if it needs one | "edges" if a 'D' record has all its dependencies, order key
--   an argument count, then field, value ... of its record
--   an argument count, then 'f:build' ..., the rule and key of each dependency
-- Further dependencies of a task in this run, or none if it is an initial task:
--   'D', key, an argument count, then 'f:build' ...
--
-- Reply:
--   {"accepted", {tasks that are now ready}, {tasks that ended}, 1 if more dependents must be released | 0}
--   {"archived", id}: the run or its root must be restored first
--   {"duplicate"}: the same run was already submitted
--   {"deduplicated", id of the run that holds the unique key}
--   {"early"}: nothing speaks against the run, but it is not stored yet
--   {"conflict"}: a different task or run has this id
--   {"erased"}: work with this id was erased
--   {"busy"}: another client is submitting the run, or it is being deleted
--   {"tree_cancelled", top}: the task that submits it is in a cancelled tree
--   {"full", used bytes, maxmemory}: Redis has reached the watermark
--   {"refused", ...}: see refusal.lua
--   {"no_run"}: the run to append to does not exist
--   {"replaced", id of the run or task that has replaced the run to append to}
--   {"order_full", order key}: it would have too many unfinished tasks
--   {"task_exists", key}
--   {"unknown_dependency", key, key of the dependency}

-- @include core/queue/task/prelude
-- @include base/redis/watermark
-- @include core/queue/task/run-indexes
-- @include core/ports/archive/marks
-- @lazy merges
-- @lazy core/queue/timers/tombstones
-- @lazy core/queue/task/run-labels
-- @lazy replace
-- @lazy core/queue/waits/suspended
-- @lazy core/queue/task/untrusted/untrusted
-- @include core/queue/graph/finish-task
-- @include core/queue/graph/cancellation/cancel-gate
-- @include core/queue/dead-letters/names
-- @include core/queue/attempt/start
-- @include core/queue/deliver/assign-ready
-- @include refusal

local run, mode, last, total, digest, owner, labels, assigns, indexes, same_tenant, lineage, ordered, watermark =
  unpack(ARGV, 4, 16)
local subjects, terms_json, shared = unpack(ARGV, 17, 19)
local terms = terms_json == '' and {} or cjson.decode(terms_json)
if mode ~= 'more' and lazy.tombstones.is_erased(run) then return { 'erased' } end
local archived = archived_among(run, indexes)
if archived then return { 'archived', archived } end
local FIRST_RECORD = 20 + shared
local run_key = KEY.run(run)
local members = KEY.members(run)
local of_run = HMGET(run_key, RUN.state, RUN.unique, RUN.replaces, RUN.replaced_by)
local status = of_run.state
-- For append: key -> state and reason of each existing task that new tasks depend on.
local states, reasons = {}, {}
-- The marks of those that are untrusted.
local marks = {}
-- An expired run is deleted incrementally.
local retained_until = tonumber(redis.call('ZSCORE', KEY.retention, run) or '')
local deleted = retained_until and retained_until <= now
if deleted and status ~= 'open' then
  -- The score may stem from a shorter period than the policy's.
  local ended = HMGET(run_key, RUN.half_deleted, RUN.finished_at)
  local finished_at = ended.finished_at or redis.call('HGET', KEY.task(run), TASK.finished_at)
  deleted = ended.half_deleted or not finished_at or finished_at + RETENTION <= now
end

-- For the task record at `i`: the ARGV indexes of its fields, its dependencies and the next record.
local function layout(i)
  local fields = i + 7
  local dependencies = fields + ARGV[i + 6] + 1
  local following = dependencies + ARGV[dependencies - 1]
  return fields, dependencies, following
end

-- A published task may have the id of one of these tasks.
local at = has_archive and FIRST_RECORD
while at and ARGV[at] do
  local kind, key, size = unpack(ARGV, at, at + 2)
  local id = join(run, key)
  if is_marked(id) then return { 'archived', id } end
  at = kind == 'T' and select(3, layout(at)) or at + 3 + size
end

if mode == 'new' then
  if status then
    if redis.call('HGET', run_key, RUN.digest) ~= digest then return { 'conflict' } end
    return { status == 'open' and 'busy' or 'duplicate' }
  end
  if redis.call('EXISTS', KEY.task(run)) == 1 then return { 'conflict' } end
  local survivor, merged_digest
  if digest ~= '' then
    survivor, merged_digest = lazy.merges.find(run)
  end
  if survivor then return merged_digest == digest and { 'deduplicated', survivor } or { 'conflict' } end
elseif mode == 'more' then
  if status ~= 'open' or deleted then return { 'busy' } end
else
  if status == 'open' then return { 'busy' } end
  if deleted or (not status and redis.call('EXISTS', KEY.task(run)) == 0) then return { 'no_run' } end
  -- Validate everything before writing, so that a rejected call changes nothing.
  local new = {}
  local i = FIRST_RECORD
  while ARGV[i] do
    local _, key = unpack(ARGV, i, i + 1)
    if new[key] or redis.call('EXISTS', KEY.task(join(run, key))) == 1 then return { 'task_exists', key } end
    new[key] = true
    i = select(3, layout(i))
  end
  i = FIRST_RECORD
  while ARGV[i] do
    local _, key = unpack(ARGV, i, i + 1)
    local _, first, following = layout(i)
    for j = first, following - 1 do
      local entry = ARGV[j]
      local _, dependency = decode_edge(entry)
      if not new[dependency] and not states[dependency] then
        local task = HMGET(KEY.task(join(run, dependency)), TASK.state, TASK.reason, TASK.digest, TASK.untrusted)
        -- A task restored from its message is not part of the run.
        local is_foreign = task.digest and dependency ~= ''
        if not task.state or is_foreign then return { 'unknown_dependency', key, dependency } end
        states[dependency], reasons[dependency], marks[dependency] = task.state, task.reason, task.untrusted
      end
    end
    i = following
  end
end

local cancelled_top = cancelled_above(lineage)
if cancelled_top then return { 'tree_cancelled', cancelled_top } end

-- New work would run beside the successor. A task of the run that is not cancelled, such as compensation, may add some.
if mode == 'append' and subjects ~= '' and split(string.match(lineage, '%S+$') or '') ~= run then
  local successor = of_run.replaced_by
    or redis.call('HGET', KEY.task(run), TASK.replaced_by)
    or of_run.replaces and lazy.replace.latest(of_run.unique)
  if successor and successor ~= run then return { 'replaced', successor } end
end

-- A run takes its key with its last call, so every call checks that the key is free.
local holder = terms.unique and not terms.replaces and redis.call('HGET', KEY.uniques, terms.unique)
  or terms.replaces and lazy.replace.survivor_of(terms.unique, run)
if holder then
  if digest ~= '' then lazy.merges.record(run, holder, digest) end
  return { 'deduplicated', holder }
end

if ordered ~= '' then
  for _, entry in ipairs(cjson.decode(ordered)) do
    if not lazy.order.has_room(entry[1], entry[2]) then return { 'order_full', entry[1] } end
  end
end

local full = above_watermark(watermark)
if full then return full end

for _, subject in ipairs(subjects == '' and {} or cjson.decode(subjects)) do
  local refusal = policies.refusal({ capability = subject[1], tenant = subject[2], labels = labels }, {})
  if refusal then return refusal end
end

if terms.is_early then return { 'early' } end

if mode == 'new' then
  redis.call(
    'HSET',
    run_key,
    RUN.state,
    'open',
    RUN.total,
    total,
    RUN.done,
    0,
    RUN.failed,
    0,
    RUN.digest,
    digest,
    RUN.owner,
    owner,
    RUN.submitted_at,
    now,
    RUN.labels,
    labels,
    RUN.never_continues,
    1,
    unpack(terms.fields or {})
  )
  if same_tenant ~= '0' then redis.call('HSET', run_key, RUN.same_tenant, same_tenant) end
  redis.call('ZADD', KEY.runs, now, run)
  -- If the submitter dies partway, the run is deleted after ten minutes.
  redis.call('ZADD', KEY.retention, now + 600000, run)
elseif mode == 'append' then
  if not status then
    -- A standalone task becomes the first task of a run.
    local task = read_task(run)
    local is_over = task.state == 'completed' or task.state == 'dead' or task.state == 'cancelled'
    local has_failed = is_over and is_failure(task.state, task.reason)
    redis.call(
      'HSET',
      run_key,
      RUN.total,
      1,
      RUN.done,
      is_over and 1 or 0,
      RUN.failed,
      has_failed and 1 or 0,
      RUN.owner,
      task.owner,
      RUN.submitted_at,
      task.submitted_at,
      RUN.digest,
      task.digest or '',
      RUN.labels,
      not task.parent and task.labels or '{}'
    )
    local added = not task.parent and redis.call('HGET', KEY.task(run), TASK.added_labels)
    if added then redis.call('HSET', run_key, RUN.added_labels, added) end
    policies.run_changed(run, 'open', run)
    redis.call('HSET', KEY.task(run), TASK.in_run, 1)
    redis.call('RPUSH', members, '')
  end
  redis.call('HINCRBY', run_key, RUN.total, total)
  mark_run_running(run)
end
if terms.added then lazy.run_labels(run, terms.added) end
if indexes ~= '' then index_run(run, redis.call('ZSCORE', KEY.runs, run) or NOW, indexes) end

-- Deletes a task that already exists although its run is new. This happens if Redis was emptied, the task was restored
-- from its message, and its run is then resubmitted. Reports on the old task are rejected as stale.
local function discard(id)
  local task = read_task(id)
  if task.listed_in then unlist(id, task) end
  redis.call('HDEL', KEY.task(id), TASK.state)
  stop_asking(id, task.approval)
  unindex_run(id)
  redis.call('ZREM', KEY.ready(task.priority), id)
  local entered = { KEY.timers, KEY.suspended, KEY.deadlines, KEY.retention, KEY.runs, KEY.burying, KEY.expiring }
  for _, index in ipairs(entered) do
    redis.call('ZREM', index, id)
  end
  if task.holder then redis.call('SREM', KEY.held(task.holder), id) end
  if task.unique then release_unique(id, task.unique) end
  if task.order_key then lazy.order.leave(id, task.order_key) end
  policies.ended(id, task)
  redis.call(
    'UNLINK',
    KEY.task(id),
    KEY.outcome(id),
    KEY.open(id),
    KEY.watchers(id),
    KEY.history(id),
    KEY.once(id),
    KEY.handoffs(id),
    KEY.waiters(id)
  )
end

-- new_dependents: dependency key -> entries to add to its list of dependents.
-- with_failed_dependency: new tasks with a dependency that is already dead or cancelled.
-- with_skipped_dependency: likewise, with one that has ended its branch.
local new_dependents, with_failed_dependency, with_skipped_dependency = {}, {}, {}
local may_continue = false
-- Stores the dependencies ARGV[first..last] of a task. -> true if it waits for one of them
local function add_dependencies(key, first, last)
  if last < first then return false end
  local open, after = {}, {}
  for j = first, last do
    local entry = ARGV[j]
    local rule, dependency = decode_edge(entry)
    local state = states[dependency]
    after[#after + 1] = entry
    may_continue = may_continue or rule == 'c'
    local has_passed = is_passed(state, reasons[dependency])
    if has_passed or (rule == 'c' and (state == 'dead' or state == 'cancelled')) then
      -- The dependency is already satisfied.
      if not has_passed or is_still_stopping(join(run, dependency), reasons[dependency]) then
        redis.call('HSET', KEY.task(join(run, key)), TASK.continues, 1)
      end
      if marks[dependency] then
        local untrusted = lazy.untrusted
        untrusted.set(join(run, key), untrusted.passed_on(join(run, dependency), marks[dependency]))
      end
    elseif reasons[dependency] == 'skipped' then
      with_skipped_dependency[#with_skipped_dependency + 1] = { key = key, dependency = dependency }
      open[#open + 1] = dependency
    elseif state == 'dead' or state == 'cancelled' then
      with_failed_dependency[#with_failed_dependency + 1] =
        { key = key, rule = rule, dependency = dependency, state = state }
      open[#open + 1] = dependency
      redis.call('RPUSH', KEY.fallen(join(run, dependency)), encode_edge(rule, key))
    else
      open[#open + 1] = dependency
      local list = new_dependents[dependency]
      if not list then
        list = {}
        new_dependents[dependency] = list
      end
      list[#list + 1] = encode_edge(rule, key)
    end
  end
  if #open > 0 then redis.call('SADD', KEY.open(join(run, key)), unpack(open)) end
  redis.call('RPUSH', KEY.after(join(run, key)), unpack(after))
  return #open > 0
end

-- Tasks with nothing to wait for: `roots` in a new run, `free` in an existing one.
local roots, free = {}, {}
local keys = {}
-- The shared fields, followed by those of the current task.
local record = { TASK.state, 'blocked', TASK.submitted_at, NOW, TASK.in_run, '1', unpack(ARGV, 20, FIRST_RECORD - 1) }
local replaced_key = terms.replaces and terms.unique or of_run.replaces and of_run.unique
if replaced_key then
  record[#record + 1], record[#record + 2] = TASK.replaces, replaced_key
end
local SHARED_SIZE = #record

local i = FIRST_RECORD
while ARGV[i] do
  local kind = ARGV[i]
  if kind == 'T' then
    local _, key, body, deadline, waits_for, order_key = unpack(ARGV, i, i + 5)
    local id = join(run, key)
    local fields, dependencies, following = layout(i)
    local size = SHARED_SIZE + dependencies - 1 - fields
    for j = SHARED_SIZE + 1, size do
      local field_or_value = ARGV[fields + j - SHARED_SIZE - 1]
      record[j] = field_or_value
    end
    if mode ~= 'append' and redis.call('EXISTS', KEY.task(join(run, key))) == 1 then discard(id) end
    redis.call('HSET', KEY.task(join(run, key)), unpack(record, 1, size))
    redis.call('SET', KEY.body(join(run, key)), body)
    local task = to_task({ unpack(record, 1, size) })
    policies.accepted(id, task)
    if task.start_by then redis.call('ZADD', KEY.expiring, task.start_by, id) end
    local workflow = mode == 'append' and has_undo_key(id) and string.match(body, '"parameters":{"%$undo":"([^"]+)"')
    if workflow and split(workflow) == run and states[select(2, split(workflow))] then
      redis.call('HSET', KEY.task(workflow), TASK.undo, key)
    end
    keys[#keys + 1] = key
    if deadline ~= '' then redis.call('ZADD', KEY.deadlines, deadline, id) end
    local waits = add_dependencies(key, dependencies, following - 1) or waits_for == 'edges'
    if order_key ~= '' and lazy.order.join(id, order_key, lineage) then waits = true end
    if waits_for == 'approval' then
      redis.call('SADD', KEY.open(id), '#approval')
      if not waits then ask_for_approval(id, now) end
      waits = true
    end
    if waits_for == 'approval' or order_key ~= '' then
      policies.changed(id)
      if waits then lazy.begin_expiration_if_free(id) end
    end
    if mode == 'append' then
      if not waits then free[#free + 1] = id end
    elseif following == dependencies and not waits then
      roots[#roots + 1] = encode_edge('c', key)
    end
    i = following
  else
    local _, key, size = unpack(ARGV, i, i + 2)
    local following = i + 3 + size
    if not add_dependencies(key, i + 3, following - 1) then roots[#roots + 1] = encode_edge('c', key) end
    i = following
  end
end
if may_continue then
  redis.call('HDEL', run_key, RUN.never_continues)
  link_letters(run)
end
if #keys > 0 then redis.call('RPUSH', members, unpack(keys)) end
if mode == 'new' and keys[1] then policies.run_changed(run, 'open', join(run, keys[1])) end
for dependency, list in pairs(new_dependents) do
  redis.call('RPUSH', KEY.dependents(join(run, dependency)), unpack(list))
end
-- The initial tasks are dependents of the run itself, so the last call releases them like any others.
if #roots > 0 then redis.call('RPUSH', KEY.dependents(run), unpack(roots)) end

-- A run that replaces one of its own ancestors survives that cancellation.
local function replace_predecessor()
  local marked, root = lazy.replace.take(terms.unique, run), string.match(lineage, '^%S+')
  if digest ~= '' and not root then lazy.replace.remember(terms.unique, run) end
  for _, key in ipairs(marked[root or ''] and redis.call('LRANGE', members, 0, -1) or {}) do
    lazy.cancel_marks.exempt(root, join(run, key))
  end
end

local ready, ended, more = {}, {}, 0
if last == '1' then
  local parents = {}
  if mode == 'append' then
    for _, new in ipairs(with_skipped_dependency) do
      local id = join(run, new.key)
      local task = read_task(id)
      if task.state == 'blocked' then skip_dependent(id, task, join(run, new.dependency), parents, ended) end
    end
    for _, new in ipairs(with_failed_dependency) do
      local id = join(run, new.key)
      local key = KEY.task(id)
      redis.call('HINCRBY', key, TASK.failed_dependencies, 1)
      local task = HMGET(key, TASK.state, TASK.capability)
      if task.state == 'blocked' then
        end_dependent(id, task.capability, new.rule, join(run, new.dependency), new.state, parents, ended)
      end
    end
    for _, id in ipairs(free) do
      if redis.call('HGET', KEY.task(id), TASK.state) == 'blocked' then unblock(id, ready) end
    end
  else
    if terms.replaces then replace_predecessor() end
    mark_run_running(run)
    parents[1] = run
  end
  more = release_dependents(parents, BUDGET, ready, ended)
  resume_waiters(ready)
  if assigns == '1' then lazy.assign_all(ready, owner) end
elseif is_loaded('order') then
  -- A discarded task held an order key. A manager dispatches its successor.
  lazy.order.advance({})
end
policies.flush()
flush_notices()
return { 'accepted', ready, ended, more }
