-- Applies batches of chunks or log lines, and notifies readers.
--
-- ARGV[2..3]: the log lines kept per task, and the multiple of the limit that includes discarded chunks
-- Then for each batch: channel, id, token, batch number, the batch that it follows | 0, limit in bytes | '', number of changes
-- Then for each of its changes:
--   segment | '-' for a log line | '!' for a discard
--   number of items
--   bytes | the log lines skipped before this one | the discarded segments separated by spaces
--   note | ''
--   JSON of the record
-- Reply: 'stored', 'stale' or 'full' for each batch

-- @include base/redis/clock
-- @include common

local MAX_LINES, DISCARDED_FACTOR = tonumber(ARGV[2]), tonumber(ARGV[3])
local HEADER, CHANGE = 7, 5
-- How often a stream renews TASK.active_at.
local ACTIVITY_MS = 10000
-- As in rules.ts.
local ANSWER = '"type":"start-step"'
local now_us = redis_time_us()
local NOW = digits(math.floor(now_us / 1000))
-- Based on the time, so that no position is used twice even if Redis lost its latest writes.
local position = math.max(tonumber(redis.call('GET', KEY.outputPosition)) or 0, now_us)
local topics = {}

-- -> the bytes that the changes add, the bytes that they discard, and the new size of each segment (false: discarded)
local function measure(key, from, to, is_new)
  local added, freed, sizes = 0, 0, {}
  local function size_of(segment)
    return sizes[segment] or not is_new and tonumber(redis.call('HGET', key, 's' .. segment)) or 0
  end
  for i = from, to, CHANGE do
    local target = ARGV[i]
    if target == '!' then
      local discarded = ARGV[i + 2]
      for segment in string.gmatch(discarded, '%S+') do
        freed = freed + size_of(segment)
        sizes[segment] = false
      end
    elseif target ~= '-' then
      local bytes = ARGV[i + 2]
      added = added + bytes
      sizes[target] = size_of(target) + bytes
    end
  end
  return added, freed, sizes
end

local function write(from, to, channel, id, token, batch, follows, max)
  local task = HMGET(KEY.task(id), TASK.state, TASK.token, TASK.resident, TASK.submitted_at, TASK.root, TASK.active_at)
  -- NOTICE_BATCH in store.ts.
  local is_notice = batch == '-1'
  if not task.state or not is_notice and task.token ~= token then return 'stale' end
  local root = task.root or (split(id))
  local key = KEY.outputState(channel, id)
  local output = HMGET(key, OUTPUT.born, OUTPUT.token, OUTPUT.batch, OUTPUT.live, OUTPUT.total)
  local is_new = output.born ~= task.submitted_at
  if is_new then output = {} end
  local last_batch = output.token == token and tonumber(output.batch) or 0
  local first_segment = ARGV[from]
  if is_notice and not is_new and redis.call('HEXISTS', key, 's' .. first_segment) == 1 then return 'stored' end
  if not is_notice and tonumber(batch) <= last_batch then return 'stored' end
  local is_chunks = channel == 'chunks'
  if is_chunks and not is_notice and task.state ~= 'running' and not task.resident then return 'stale' end
  local added, freed, sizes = measure(key, from, to, is_new)
  local live, total = (output.live or 0) + added - freed, (output.total or 0) + added
  if added > 0 and max and (live > max or total > max * DISCARDED_FACTOR) then return 'full' end

  if is_new then
    -- Records of a deleted task with this id stay until the sweep. Readers skip them by their time.
    local tree_expired = redis.call('HGET', key, OUTPUT.tree_expired)
    redis.call('UNLINK', key)
    if tree_expired then redis.call('HSET', key, OUTPUT.tree_expired, tree_expired) end
    redis.call('HSET', key, OUTPUT.born, task.submitted_at, OUTPUT.root, root)
    redis.call('ZADD', KEY.outputDue, NOW, channel .. ' ' .. id)
  end
  local is_due = is_new or NOW - (task.active_at or 0) >= ACTIVITY_MS
  if is_chunks and is_due then redis.call('HSET', KEY.task(id), TASK.emitted, 1, TASK.active_at, NOW) end
  position = math.max(position, task.submitted_at * 1000)
  if is_chunks and follows > last_batch then
    position = position + 1
    mark_gone(id, root, digits(position), NOW)
  end
  local fields = is_notice and {} or { OUTPUT.token, token, OUTPUT.batch, batch }
  local function set(field, value)
    fields[#fields + 1] = field
    fields[#fields + 1] = value
  end
  local records, index = KEY.outputRecords(channel, id), KEY.outputIndex(channel, root)
  for i = from, to, CHANGE do
    local segment, count, skipped, note, json = unpack(ARGV, i, i + CHANGE - 1)
    if not is_chunks and skipped ~= '0' then
      delete_oldest(channel, id, root, redis.call('ZCARD', records))
      live, total = 0, total + skipped
    end
    if note ~= '' and sizes[segment] then set('n' .. segment, note) end
    if string.find(note, '"done":true', 1, true) then redis.call('ZADD', KEY.outputUnmerged, 'NX', NOW, id) end
    if is_chunks and string.find(json, ANSWER, 1, true) then set(OUTPUT.answered, 1) end
    if count ~= '0' then
      position = position + count
      local last = digits(position)
      if not is_chunks then
        live, total = live + 1, total + 1
      end
      local number = is_chunks and '0' or total
      redis.call('ZADD', records, last, encode_record(last, count, NOW, number, segment, json))
      redis.call('ZADD', index, last, encode_index_entry(last, id))
    end
  end
  for segment, size in pairs(sizes) do
    if size then
      set('s' .. segment, digits(size))
    else
      redis.call('HDEL', key, 's' .. segment, 'n' .. segment)
    end
  end
  if not is_chunks and live > MAX_LINES then
    delete_oldest(channel, id, root, redis.call('ZCARD', records) - MAX_LINES)
    live = MAX_LINES
  end
  redis.call('HSET', key, OUTPUT.live, digits(live), OUTPUT.total, digits(total), unpack(fields))
  topics[#topics + 1] = channel .. ':' .. id
  if root ~= id then topics[#topics + 1] = channel .. ':' .. root end
  return 'stored'
end

local replies, at = {}, 4
while at <= #ARGV do
  local channel, id, token, batch, follows, max, changes = unpack(ARGV, at, at + HEADER - 1)
  local from = at + HEADER
  at = from + changes * CHANGE
  replies[#replies + 1] = write(from, at - 1, channel, id, token, batch, tonumber(follows), tonumber(max))
end
if #topics > 0 then
  redis.call('SET', KEY.outputPosition, digits(position))
  redis.call('PUBLISH', KEY.outputChannel, table.concat(topics, ' '))
end
return replies
