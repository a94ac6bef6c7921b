-- Stores a standalone task. The including script must call `write_accepted` at its end.
--
-- A caller that lost a reply submits its task again, and several managers may store one published message. So a
-- submission changes nothing until it has taken its id, which it does by writing its body.

-- @include core/queue/task/common
-- @include core/queue/attempt/start
-- @lazy core/queue/timers/tombstones
-- @lazy debounce
-- @lazy replace
-- @include base/redis/watermark
-- @include core/queue/task/run-indexes
-- @include submission-codec
-- @include refusal

local into_sorted_sets, batch = {}, { held = {} }
local function write_accepted()
  write_index('ZADD', into_sorted_sets)
  write_index('SADD', batch.held)
  if batch.has_sent then batch.unheard = lazy.free_agents.flush() end
  flush_notices()
end

local function is_stored(id) return redis.call('EXISTS', KEY.body(id)) == 1 end

-- Whether any id is the alias of another task (merges.lua). Read once per call.
local has_aliases
local function may_be_alias()
  if has_aliases == nil then has_aliases = redis.call('EXISTS', KEY.merges) == 1 end
  return has_aliases
end

-- Merges a submission into the task that holds its unique key.
-- -> that task | false: the submission needs a task of its own
local function merge(submission)
  local unique, debounce = submission.options.unique, submission.options.debounce
  if submission.task.replaces then
    local survivor = submission.options.is_newest and lazy.replace.survivor_of(unique, submission.id)
    if survivor then return survivor end
    local latest, tenant = lazy.replace.latest(unique), submission.task.tenant
    local is_foreign = latest and tenant and (redis.call('HGET', KEY.task(latest), TASK.tenant) or tenant) ~= tenant
    -- Work that is stored again is older than the latest holder.
    return latest ~= submission.id and (is_foreign or not submission.options.is_newest) and latest
  end
  local holder = redis.call('HGET', KEY.uniques, unique)
  if not holder then return false end
  if debounce then return lazy.debounce(holder, submission.body, debounce, submission.task.reply) and holder end
  local ends = redis.call('ZSCORE', KEY.windows, unique)
  return (not ends or tonumber(ends) > now) and holder
end

-- Records that the submitter relies on an existing task, which then survives the cancellation of its own tree.
local function share(id, submission)
  local MAX_LENGTH = 1000
  local task = HMGET(KEY.task(id), TASK.parent, TASK.shared_with)
  local other = submission.task.parent or '*'
  if not task.parent or task.parent == other or task.shared_with == '*' then return end
  if is_listed_in(task.shared_with, other, ' ') then return end
  local all = task.shared_with and task.shared_with .. ' ' .. other or other
  redis.call('HSET', KEY.task(id), TASK.shared_with, (other == '*' or #all > MAX_LENGTH) and '*' or all)
end

-- -> the answer for a submission that is merged into another task, now or earlier | nil
local function deduplicate(submission)
  local id, tenant, merge_digest = submission.id, submission.task.tenant, submission.options.merge_digest
  if is_stored(id) then return nil end
  if merge_digest then
    local survivor, known = lazy.merges.find(id)
    if survivor then return known == merge_digest and { 'merged', survivor } or { 'conflict' } end
  end
  local survivor = submission.options.unique and merge(submission)
  if not survivor then return nil end
  -- The caller refuses a merge into another tenant's task, so its id must not lead there.
  local is_foreign = tenant and (redis.call('HGET', KEY.task(survivor), TASK.tenant) or tenant) ~= tenant
  if merge_digest and not is_foreign then
    lazy.merges.record(id, survivor, merge_digest)
    has_aliases = true
  end
  if not is_foreign then share(survivor, submission) end
  -- The message of the submission can outlive its alias.
  if submission.options.message and not is_foreign then lazy.tombstones.add_unstored(id, submission.task.capability) end
  return { 'deduplicated', survivor }
end

-- -> the answer for a task that there is no room for | nil or false
local function lack_of_room(submission, watermark)
  local order_key = submission.task.order_key
  if order_key and not lazy.order.has_room(order_key, 1) then return { 'order_full' } end
  -- Only a submission with a watermark is new work.
  if watermark == '' then return nil end
  return above_watermark(watermark) or policies.refusal(submission.task, submission.options)
end

-- The answer for a submission whose id is taken.
local function compare_with_stored(submission)
  local submitted = submission.task
  local task =
    HMGET(KEY.task(submission.id), TASK.submitted_at, TASK.digest, TASK.fingerprint, TASK.handed_over, TASK.traceparent)
  local is_same_message = task.fingerprint and task.fingerprint == submitted.fingerprint and not task.handed_over
  if is_same_message then return { 'duplicate', task.traceparent } end
  local is_same = task.submitted_at and (task.digest or '') == (submitted.digest or '')
  if is_same and task.digest and task.digest ~= FROM_MESSAGE then share(submission.id, submission) end
  return { is_same and 'duplicate' or 'conflict' }
end

-- By capability. Read once per call.
local with_tombstones = {}
local function has_tombstones(submission)
  local capability = submission.task.capability
  with_tombstones[capability] = with_tombstones[capability]
    or redis.call('EXISTS', KEY.tombstones(capability), KEY.oldTombstones)
  return with_tombstones[capability] > 0 or submission.options.is_new_copy
end

-- The turns that this call has dealt with (deliver/arrival-order.ts).
local passed = {}
local function is_its_turn(options)
  for _, turn in ipairs(options.after or {}) do
    if not passed[turn] then return false end
  end
  return true
end

-- A task that Redis has no room for is submitted again, and so keeps its turn.
local function pass_turn(options, refusal)
  passed[options.turn] = is_its_turn(options) and not (refusal and refusal[1] == 'full')
end

-- -> the answer for a message that must not add a task | nil
local function screen(submission)
  local id, options = submission.id, submission.options
  if is_stored(id) or may_be_alias() and lazy.merges.find(id) then return nil end
  if lazy.tombstones.covers(id, submission.task.capability, options) then return { 'ended' } end
  if not is_its_turn(options) then return { 'early' } end
end

-- Takes the id of a new task. -> nil | the answer for a submission that does not become a task
local function take_id(submission, watermark)
  local id, options = submission.id, submission.options
  -- Only a task with a digest can have the id of a run or of erased work. One command usually rules out both.
  if submission.task.digest and redis.call('EXISTS', KEY.run(id), KEY.erased) > 0 then
    if lazy.tombstones.is_erased(id) then return { 'erased' } end
    if redis.call('EXISTS', KEY.run(id)) == 1 then return lazy.compare_with_stored(submission) end
  end
  local is_screened = options.message and (options.after or has_tombstones(submission))
  local screened = is_screened and lazy.screen(submission)
  if screened then return screened end
  local merged = (options.unique or options.merge_digest and may_be_alias()) and lazy.deduplicate(submission)
  if merged then return merged end
  local refusal = lack_of_room(submission, watermark)
  if refusal and not is_stored(id) then return refusal end
  -- NX checks that the id is free and writes the body in one command.
  if not redis.call('SET', KEY.body(id), submission.body, 'NX') then return lazy.compare_with_stored(submission) end
end

local function hold_unique_key(submission)
  local id, options = submission.id, submission.options
  local window = tonumber(options.span)
  if options.is_newest then
    submission.marked = lazy.replace.take(options.unique, id)
    if submission.task.digest and not submission.task.parent then lazy.replace.remember(options.unique, id) end
  end
  redis.call('HSET', KEY.uniques, options.unique, id)
  if window then
    redis.call('ZADD', KEY.windows, now + window, options.unique)
    keep_for_key(id, now + window)
  else
    redis.call('ZREM', KEY.windows, options.unique)
  end
end

-- Adds a new task to the indexes that do not depend on its state.
local function index_task(submission)
  local id, task, fields = submission.id, submission.task, submission.fields
  collect(into_sorted_sets, KEY.runs, task.submitted_at, id)
  -- Generated ids sort by age. Each task takes more than 1 us, so the next call counts from a higher number.
  if task.digest then
    fields[#fields + 1] = TASK.arrival
    fields[#fields + 1] = digits(now_us % 1000 + #into_sorted_sets[KEY.runs] / 2)
  end
  if submission.options.indexes then lazy.index_run(id, task.submitted_at, submission.options.indexes, true) end
  if task.deadline_at then redis.call('ZADD', KEY.deadlines, task.deadline_at, id) end
  if task.start_by then collect(into_sorted_sets, KEY.expiring, task.start_by, id) end
  if submission.options.unique then lazy.hold_unique_key(submission) end
end

-- Makes a new task wait for the first thing that keeps it from being ready.
-- -> its state, and whether it waits only for its approval | nil: nothing does
local function first_wait(submission, lineage)
  local id, task, debounce = submission.id, submission.task, submission.options.debounce
  local not_before = task.not_before
  if debounce then
    not_before = digits(now + string.match(debounce, '^%d+'))
    redis.call('HSET', KEY.task(id), TASK.not_before, not_before)
  end
  begin_expiration(id, task, debounce and not_before or task.submitted_at)
  local is_behind = task.order_key and lazy.order.join(id, task.order_key, lineage)
  if task.replaces and lazy.waits_for_replaced(id, task) then is_behind = true end
  policies.accepted(id, task)
  if task.approval then redis.call('SADD', KEY.open(id), '#approval') end
  if task.approval or is_behind then return 'blocked', not is_behind end
  if not_before and tonumber(not_before) > now then
    redis.call('ZADD', KEY.timers, not_before, id)
    return 'scheduled'
  end
  task.ready_at = NOW
  return policies.wait(id, task, submission.fields) or policies.publishing(id, task) and 'ready'
end

-- Stores a task as ready. Unless it is listed, the caller publishes its message, or has received it.
-- -> 'ready' | 'listed'
local function store_ready(submission)
  local id, task, fields, recheck_ms = submission.id, submission.task, submission.fields, submission.options.recheck_ms
  task.state = 'ready'
  local route = not recheck_ms and waiting_route(id, task)
  -- The fraction marks a confirmed message (rules/outbox.ts).
  local check_at = route and lazy.lists.enter(id, task, route, false, true)
    or recheck_ms and digits(now + recheck_ms) .. '.5'
    or digits(now + DISPATCH_MS)
  policies.changed(id, task, fields)
  collect(into_sorted_sets, KEY.ready(task.priority), check_at, id)
  redis.call('HSET', KEY.task(id), TASK.state, 'ready', TASK.ready_at, NOW, unpack(fields))
  return route and 'listed' or 'ready'
end

-- Starts a new task for its taker, so that it never enters the indexes of waiting tasks. -> the answer | nil
local function start_new(submission)
  local task, taker = submission.task, submission.options.taker
  local claimer = taker ~= '*' and taker or nil
  is_delivered[task] = claimer
  if not claimer and #submission.body > NOTICE_BYTES then needs_slot[task] = true end
  local grant, holder = try_start(submission.id, task, claimer, batch, submission.fields)
  if not grant then return nil end
  if claimer then
    lazy.require_lease(claimer)
  elseif holder ~= task.owner then
    lazy.free_agents.send(holder, submission.id, task, submission.body, grant)
    batch.has_sent = true
    return 'sent ' .. holder .. ' ' .. grant
  end
  return 'running ' .. holder .. ' ' .. grant
end

-- `submission`: a result of decode_submission.
-- -> one of the following. The caller already has the task's data, so the answer omits it:
--   "ready" | "listed": ready, without a message | "waits" |
--     "running <the caller's instance> <grant>" | "sent <instance of another agent> <grant>": stored
--   {"duplicate"[, its trace if it has the same fingerprint]}: the same task was already submitted
--   {"conflict"}: a different task or run has this id
--   {"deduplicated", id of the task that holds the unique key}
--   {"merged", id of that task}: the same submission was merged earlier
--   {"ended"}: the message belongs to a task that has ended and was deleted
--   {"erased"}: work with this id was erased
--   {"early"}: an earlier task must be stored first
--   {"order_full"}: its order key has too many unfinished tasks
--   {"full", used bytes, maxmemory}: Redis has reached `watermark`; see watermark.lua
--   {"refused", ...}: see refusal.lua
local function accept(submission, watermark, lineage)
  local refusal = take_id(submission, watermark)
  if submission.options.turn then lazy.pass_turn(submission.options, refusal) end
  if refusal then return refusal end
  index_task(submission)
  local state, needs_only_approval = first_wait(submission, lineage)
  if not state then return submission.options.taker and start_new(submission) or lazy.store_ready(submission) end
  lazy.store_waiting(submission.id, state, unpack(submission.fields))
  -- A task that replaces one of its own ancestors survives that cancellation.
  local root = submission.task.root or split(submission.id)
  if submission.marked and submission.marked[root] then lazy.cancel_marks.exempt(root, submission.id) end
  if needs_only_approval then lazy.ask_for_approval(submission.id, now) end
  return 'waits'
end
