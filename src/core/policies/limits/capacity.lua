-- The capacity of a limit: its definition or pattern, its slots and tokens, and its pause. Part of the module lazy.limits.

-- @include core/queue/task/common
-- @include hash-writes
-- @include uses-codec

local function exactly(ms) return string.format('%.17g', ms) end

-- Decodes TASK.limit. The caller must not change the result.
local parsed = {}
local function uses_of(text)
  parsed[text] = parsed[text] or decode_uses(text)
  return parsed[text]
end

-- The tokens that a task needs from a limit. `task`: the result of read_task, or the same fields.
local function weight_at(task, key)
  for _, use in ipairs(uses_of(task.limit)) do
    if use.key == key then return task.resumes and 0 or use.weight end
  end
  return 1
end

-- The time in which `weight` tokens accrue. A weight above the whole rate counts as the whole rate.
local function cost_of(limit, weight) return limit.per_ms * math.min(weight, limit.tokens) / limit.tokens end

-- How far spent_until can be ahead just after a task with this weight has started.
local function max_ahead(limit, last_weight) return cost_of(limit, math.max(limit.burst, tonumber(last_weight) or 1)) end

-- Reads a limit once per call; functions that change its hash also change the returned table. A key without a definition
-- takes that of its longest pattern: 'a:b:*', then 'a:*', for 'a:b:c'.
local known = {}
local function read_limit(key)
  if known[key] then return known[key] end
  local own = HMGET(
    KEY.limit(key),
    LIMIT.concurrency,
    LIMIT.tokens,
    LIMIT.per_ms,
    LIMIT.burst,
    LIMIT.spent_until,
    LIMIT.spent_at,
    LIMIT.last_weight,
    LIMIT.paused_until,
    LIMIT.kept,
    LIMIT.class_order,
    LIMIT.stopping
  )
  local limit = {
    is_defined = own.concurrency or own.tokens,
    spent_until = tonumber(own.spent_until) or 0,
    paused_until = tonumber(own.paused_until) or 0,
    class_order = own.class_order,
    last_turns = {},
  }
  local terms = own
  local stem = not limit.is_defined and string.match(key, '^(.*):')
  while stem and not limit.pattern do
    local found = HMGET(KEY.limit(stem .. ':*'), LIMIT.concurrency, LIMIT.tokens, LIMIT.per_ms, LIMIT.burst)
    if found.concurrency or found.tokens then
      terms, limit.pattern = found, stem .. ':*'
    end
    stem = string.match(stem, '^(.*):')
  end
  limit.concurrency, limit.tokens, limit.per_ms =
    tonumber(terms.concurrency), tonumber(terms.tokens), tonumber(terms.per_ms)
  limit.burst = limit.tokens and math.min(tonumber(terms.burst) or limit.tokens, limit.tokens)
  -- The pattern's rate may have been raised since the tokens were spent.
  if own.spent_at and limit.tokens then
    limit.spent_until = math.min(limit.spent_until, own.spent_at + max_ahead(limit, own.last_weight))
  end
  if own.kept then
    local id, weight, since, ends = string.match(own.kept, '^(%S+) (%S+) (%S+) (%S+)$')
    limit.kept = { id = id, weight = tonumber(weight), since = tonumber(since), ends = tonumber(ends) }
  end
  limit.stopping = {}
  for id, ends in string.gmatch(own.stopping or '', '(%S+) (%d+)') do
    if tonumber(ends) > now then limit.stopping[id] = tonumber(ends) end
  end
  known[key] = limit
  return limit
end

-- By limit. Read once per call, and kept current by join_line and remove_from_line.
local has_lines = {}
local function has_waiting(key)
  if has_lines[key] == nil then
    has_lines[key] = redis.call(
      'EXISTS',
      KEY.turns(0, key),
      KEY.turns(1, key),
      KEY.turns(2, key),
      KEY.turns(3, key),
      KEY.sideLines(key)
    ) > 0
  end
  return has_lines[key]
end

-- Schedules a manager's check of the limit for no later than `at`.
local checks = {}
local function check_limit_at(key, at)
  if checks[key] and checks[key] <= at then return end
  checks[key] = at
  redis.call('ZADD', KEY.refills, 'LT', digits(math.ceil(at)), key)
end

-- Deletes the state of a key that has no definition of its own, once nothing depends on it. If it is needed only for
-- some more time, a manager checks again then.
local function delete_if_idle(key)
  local limit = read_limit(key)
  if limit.is_defined or has_waiting(key) then return end
  local needed_until = math.max(
    limit.paused_until,
    limit.tokens and math.ceil(limit.spent_until) or 0,
    limit.kept and limit.kept.ends or 0
  )
  for _, ends in pairs(limit.stopping) do
    needed_until = math.max(needed_until, ends)
  end
  if needed_until > now then
    check_limit_at(key, needed_until)
  elseif not limit.pattern or redis.call('EXISTS', KEY.using(key)) == 0 then
    delete_hash(KEY.limit(key))
    redis.call('SREM', KEY.limits, key)
    known[key] = nil
  end
end

-- By limit. Read once per call, and kept current by add_slot and free_slot.
local slots_used = {}
local function free_slots_of(key)
  local limit = read_limit(key)
  if not limit.concurrency then return math.huge end
  slots_used[key] = slots_used[key] or redis.call('SCARD', KEY.using(key))
  local free = limit.concurrency - slots_used[key]
  for _ in pairs(limit.stopping) do
    free = free - 1
  end
  return free
end

-- -> nil: a slot is free | 0: all are in use | the ms until a pause or a grace period ends. Then the number of free
-- slots, if any.
local function ms_until_slot(key)
  local paused_until = read_limit(key).paused_until
  if paused_until > now then return paused_until - now end
  local free = free_slots_of(key)
  if free > 0 then return nil, free end
  local first
  for _, ends in pairs(read_limit(key).stopping) do
    first = math.min(first or ends, ends)
  end
  return first and first - now or 0
end

-- The generic cell rate algorithm: see waitForToken in limits/rules.ts.
-- -> nil: the tokens are available | ms until they are
local function ms_until_tokens(limit, weight)
  if not limit.tokens or weight == 0 then return nil end
  local spare = cost_of(limit, limit.burst) - cost_of(limit, math.min(weight, limit.burst))
  local wait = math.ceil(math.max(limit.spent_until - now, 0) - spare)
  return wait > 0 and wait or nil
end

-- -> false if the task already holds a slot
local function add_slot(key, id)
  if redis.call('SADD', KEY.using(key), id) == 0 then return false end
  slots_used[key] = slots_used[key] and slots_used[key] + 1
  return true
end

local function spend_tokens(key, weight)
  local limit = read_limit(key)
  if limit.pattern then redis.call('SADD', KEY.limits, key) end
  if not limit.tokens or weight == 0 then return end
  limit.spent_until = math.max(limit.spent_until, now) + cost_of(limit, weight)
  change_hash(KEY.limit(key), {
    [LIMIT.spent_until] = exactly(limit.spent_until),
    [LIMIT.last_weight] = weight,
    [LIMIT.spent_at] = limit.pattern and NOW,
  })
end

-- Takes a slot and `weight` tokens, without checking the capacity.
local function take_slot(key, id, weight)
  add_slot(key, id)
  spend_tokens(key, weight)
end

-- Returns the tokens of a task whose handler did not start.
local function refund(key, weight)
  local limit = read_limit(key)
  if not limit.tokens or weight == 0 or limit.spent_until <= now then return end
  limit.spent_until = math.max(now, limit.spent_until - cost_of(limit, weight))
  change_hash(KEY.limit(key), { [LIMIT.spent_until] = exactly(limit.spent_until) })
end

-- The limit whose waiting tasks are being admitted, and which therefore needs no check.
local admitting
-- The limits at which this call may have made room.
local freed = {}

local function free_slot(id, key)
  if redis.call('SREM', KEY.using(key), id) == 0 then return end
  slots_used[key] = slots_used[key] and slots_used[key] - 1
  freed[#freed + 1] = key
end

-- Called after a change that may let a waiting task in, where the caller cannot admit it. A manager does.
local function check_soon(key)
  if not has_waiting(key) then return delete_if_idle(key) end
  if ms_until_slot(key) ~= 0 then check_limit_at(key, now) end
end

-- Counts a slot as used by the handler of a cancelled task until `ends`, or no longer if that is nil.
local function set_stopping(key, id, ends)
  local stopping, words = read_limit(key).stopping, {}
  if stopping[id] == ends then return end
  stopping[id] = ends
  for other, at in pairs(stopping) do
    words[#words + 1] = other .. ' ' .. digits(at)
  end
  if #words > 0 then
    redis.call('HSET', KEY.limit(key), LIMIT.stopping, table.concat(words, ' '))
  else
    redis.call('HDEL', KEY.limit(key), LIMIT.stopping)
  end
  if not ends then check_soon(key) end
end
