-- Stores a standalone task. The including script must call `write_accepted` at its end.

-- @include common
-- @include core/queue/admission/start
-- @lazy debounce
-- @include base/redis/watermark
-- @include run-indexes

local RUNS, DEADLINES, TIMERS = PREFIX .. ':runs', PREFIX .. ':deadlines', PREFIX .. ':timers'
local UNIQUES, WINDOWS = PREFIX .. ':uniques', PREFIX .. ':windows'

-- -> the index in ARGV after the task that starts at ARGV[i]
local function skip(i) return i + 6 + ARGV[i + 4] + ARGV[i + 5] end

-- -> the indexes of the task that starts at ARGV[i]
local function indexes_at(i) return ARGV[i + 4] == '0' and '' or ARGV[i + 16] end

local into_sorted_sets, batch = {}, { held = {} }
local function write_accepted()
  write_index('ZADD', into_sorted_sets)
  write_index('SADD', batch.held)
end

-- Merges a submission into the task that holds its unique key.
-- -> that task | false: the submission needs a task of its own
local function merge(unique, body, debounce)
  local holder = redis.call('HGET', UNIQUES, unique)
  if not holder then return false end
  if debounce ~= '' then return module(load_debounce)(holder, body, debounce) and holder end
  local ends = redis.call('ZSCORE', WINDOWS, unique)
  return (not ends or tonumber(ends) > now) and holder
end

-- Makes a new task wait if it lacks room at its limits, or its locks. Its record is ARGV[first..last].
-- -> whether it waits
local function must_wait(id, limit, tenant, locks, first, last, release)
  -- The record starts with the capability.
  local is_declared = declaration_of(ARGV[first + 1], tenant ~= '' and tenant)
  if limit == '' and locks == '' and not is_declared then return false end
  local task = to_task({ unpack(ARGV, first, last) })
  task.release = release
  if limit == '' and not is_declared then return not task_locks().take_or_wait(id, task) end
  if is_declared then
    limits().apply_declared(id, task)
    -- The caller stores the record afterwards.
    for n = first, last, 2 do
      if ARGV[n] == TASK.limit then ARGV[n + 1] = task.limit end
    end
  end
  return not limits().invite_or_wait(id, task)
end

local NO_OPTIONS = { '', '', '', '', '', '', '', '', '', '', '', '', '', '', '', '', '' }

-- ARGV[i..], as written by `acceptedTask` in arguments.ts; '' where unset:
--   id
--   body: the message
--   class
--   direct: its capability, if it may be assigned to an agent with a free slot. The script must then include start.lua
--   the number of option arguments: all of them, or 0 if none is set
--   the number of record arguments
-- Options:
--   not_before: ms
--   deadline: ms
--   limit
--   tenant
--   approval: 1 if required
--   digest of the submission
--   unique: digest of its unique key
--   span: how long it holds that key: 's' until it starts | 'f' until it finishes | a duration in ms
--   locks: names of the locks it needs, one per line
--   timeout: ms per attempt; read only with `direct`
--   indexes: as run-indexes.lua reads them
--   order_key
--   debounce: see debounce.lua
--   merge_digest: set if the id becomes an alias in a merge. The script must then include merges.lua
--   fingerprint of its published message
--   start_by: ms when that message expires
--   recheck_ms: if that message is queued, the time until a manager checks for its loss
-- Record: field, value, field, value ..., stored verbatim
-- -> one of the following, and the index in ARGV after the task:
--   "ready" | "routed": ready, see routes.lua | "waits" |
--     "running <instance of the assigned agent> <token>[ <level of defaults>]": stored
--   {"duplicate"[, its trace if it has the same fingerprint]}: the same task was already submitted
--   {"conflict"}: a different task or run has this id
--   {"deduplicated", id of the task that holds the unique key}
--   {"merged", id of that task}: the same submission was merged earlier
--   {"order_full"}: its order key has too many unfinished tasks
--   {"full", used bytes, maxmemory}: Redis has reached `watermark`; see watermark.lua
local function accept(i, watermark, lineage)
  local id, body, class, direct, option_count = unpack(ARGV, i, i + 4)
  local first, following = i + 6 + option_count, skip(i)
  local options = option_count == '0' and NO_OPTIONS or { unpack(ARGV, i + 6, first - 1) }
  local not_before, deadline, limit, tenant, approval, digest, unique, span, locks, timeout, indexes, order_key, debounce, merge_digest, fingerprint, start_by, recheck_ms =
    unpack(options)
  local name = tag(id)
  local key, body_key = PREFIX .. ':task:' .. name, PREFIX .. ':body:' .. name
  -- Only a client-chosen id can collide with a run of several tasks, and such a task has a digest.
  local taken = digest ~= '' and redis.call('EXISTS', PREFIX .. ':run:' .. name) == 1
  local is_free = (unique ~= '' or merge_digest ~= '') and not taken and redis.call('EXISTS', body_key) == 0
  if is_free and merge_digest ~= '' then
    local survivor, known = module(load_merges).find(id)
    if survivor then return known == merge_digest and { 'merged', survivor } or { 'conflict' }, following end
  end
  local survivor = is_free and unique ~= '' and merge(unique, body, debounce)
  if survivor then
    -- The caller refuses a merge into another tenant's task, so its id must not lead there.
    local is_foreign = tenant ~= '' and (redis.call('HGET', key_of('task', survivor), TASK.tenant) or tenant) ~= tenant
    if merge_digest ~= '' and not is_foreign then module(load_merges).record(id, survivor, merge_digest) end
    return { 'deduplicated', survivor }, following
  end
  if order_key ~= '' and not taken and not order().has_room(order_key, 1) and redis.call('EXISTS', body_key) == 0 then
    return { 'order_full' }, following
  end
  local full = not taken and above_watermark(watermark)
  if full and redis.call('EXISTS', body_key) == 0 then return full, following end
  -- NX checks that the id is free and writes the body in one command.
  if taken or not redis.call('SET', body_key, body, 'NX') then
    local task = HMGET(key, TASK.submitted_at, TASK.digest, TASK.fingerprint, TASK.handed_over, TASK.traceparent)
    if task.fingerprint == fingerprint and not task.handed_over then
      return { 'duplicate', task.traceparent }, following
    end
    return { (task.submitted_at and (task.digest or '') == digest) and 'duplicate' or 'conflict' }, following
  end
  collect(into_sorted_sets, RUNS, NOW, id)
  if indexes ~= '' then index_run(id, NOW, indexes, true) end
  if deadline ~= '' then redis.call('ZADD', DEADLINES, deadline, id) end
  if start_by ~= '' then collect(into_sorted_sets, EXPIRING, start_by, id) end
  if unique ~= '' then
    local window = tonumber(span)
    redis.call('HSET', UNIQUES, unique, id)
    if window then
      redis.call('ZADD', WINDOWS, now + window, unique)
    else
      redis.call('ZREM', WINDOWS, unique)
    end
  end
  if debounce ~= '' then
    not_before = digits(now + string.match(debounce, '^%d+'))
    redis.call('HSET', key, TASK.not_before, not_before)
  end
  local is_behind = order_key ~= '' and order().join(id, order_key, lineage)
  local gated = has_gates() and to_task({ TASK.ready_at, NOW, unpack(ARGV, first, following - 1) })
  local record = has_releases() and to_task({ unpack(ARGV, first, following - 1) })
  if record then pins().inherit(id, record) end
  if record and gated then gated.release = record.release end
  local state
  if approval ~= '' or is_behind then
    state = 'blocked'
    if approval ~= '' then redis.call('SADD', PREFIX .. ':open:' .. name, '#approval') end
  elseif not_before ~= '' and tonumber(not_before) > now then
    state = 'scheduled'
    redis.call('ZADD', TIMERS, not_before, id)
  elseif gated and gates().withholds(id, gated) then
    state = 'ready'
  elseif must_wait(id, limit, tenant, locks, first, following - 1, record and record.release or nil) then
    state = 'limited'
  else
    if gated then gates().publish(id, gated) end
    local is_routed = record and route_for(id, record)
    if direct ~= '' then
      local task = {
        capability = direct,
        priority = class,
        limit = limit ~= '' and limit,
        tenant = tenant ~= '' and tenant,
        timeout = timeout ~= '' and timeout,
        deadline_at = deadline ~= '' and deadline,
      }
      if record then
        task.release, task.root, task.order_key = record.release, record.root, record.order_key
        task.version = record.version
      end
      local unsaved = { TASK.submitted_at, NOW, unpack(ARGV, first, following - 1) }
      for i = first, following - 1, 2 do
        if ARGV[i] == TASK.defaults then task.defaults = ARGV[i + 1] end
        if ARGV[i] == TASK.requires then
          task.requires, is_routed = ARGV[i + 1], true
        end
      end
      local grant, holder = try_start(id, task, nil, nil, batch, unsaved)
      if grant then
        return 'running ' .. holder .. ' ' .. task.token .. (task.defaults and ' ' .. task.defaults or ''), following
      end
    else
      local agent
      for n = first, following - 1, 2 do
        if ARGV[n] == TASK.assigned_to then
          agent = ARGV[n + 1]
        elseif ARGV[n] == TASK.requires then
          is_routed = true
        end
      end
      if agent then enlist(id, { assigned_to = agent, priority = class }, now, false, is_routed) end
    end
    -- The fraction marks a confirmed message (rules/outbox.ts).
    local check_at = recheck_ms == '' and digits(now + DISPATCH_MS) or digits(now + recheck_ms) .. '.5'
    collect(into_sorted_sets, ready_key(class), check_at, id)
    redis.call(
      'HSET',
      key,
      TASK.state,
      'ready',
      TASK.submitted_at,
      NOW,
      TASK.ready_at,
      NOW,
      unpack(ARGV, first, following - 1)
    )
    -- The caller already has the task's data, so the reply omits it.
    return is_routed and 'routed' or 'ready', following
  end
  redis.call('HSET', key, TASK.state, state, TASK.submitted_at, NOW, unpack(ARGV, first, following - 1))
  if approval ~= '' and not is_behind then ask_for_approval(id, now) end
  return 'waits', following
end
