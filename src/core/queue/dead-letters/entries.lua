-- The indexes and counts that are derived from dead letters. entries.ts describes the entries of one.
--
-- Invariant: they are the sum of the entries in KEY.letterEntries. Dead letters that were added or removed before
-- 0.7 have missing or stale entries, which load.lua detects.

-- @include core/queue/task/common
-- @include names

local function count_entries(entries, sign)
  local counts, messages = KEY.causeCounts(entries.cause), KEY.causeMessages(entries.cause)
  for _, counter in ipairs(entries.counters) do
    local field, amount = counter[1], counter[2]
    if redis.call('HINCRBY', counts, field, sign * amount) <= 0 then redis.call('HDEL', counts, field) end
  end
  local count = (tonumber(redis.call('ZSCORE', messages, entries.message)) or 0) + sign
  if count > 0 then
    redis.call('ZADD', messages, count, entries.message)
  else
    redis.call('ZREM', messages, entries.message)
  end
end

local function remove_entries(id)
  local json = redis.call('HGET', KEY.letterEntries, id)
  if not json then return end
  local entries = cjson.decode(json)
  redis.call('HDEL', KEY.letterEntries, id)
  for _, index in ipairs(entries.indexes) do
    redis.call('ZREM', KEY.letterIndex(index), id)
  end
  for _, digest in ipairs(entries.names) do
    redis.call('ZREM', KEY.letterNames, digest .. ' ' .. id)
  end
  count_entries(entries, -1)
  if redis.call('EXISTS', KEY.letterIndex(entries.cause)) == 0 then redis.call('SREM', KEY.causes, entries.cause) end
  if entries.run and not has_letters(entries.run) then redis.call('SREM', KEY.linkedRuns, entries.run) end
end

-- Whether a handler has waited for a part of this run without being its parent. See tasks/replay/client-waits.ts.
local function is_adopted(run)
  for _, reader in ipairs(redis.call('ZRANGE', KEY.kept(run), 0, -1)) do
    if string.find(reader, '^#failure:%S+ ') then return true end
  end
  return false
end

local function is_linked(entries)
  if entries.has_ancestry or is_adopted(entries.run) then return true end
  if entries.task ~= entries.run and is_adopted(entries.task) then return true end
  local run = HMGET(KEY.run(entries.run), RUN.state, RUN.never_continues)
  return run.state and not run.never_continues
end

local function set_entries(id, died_at, json)
  remove_entries(id)
  local entries = cjson.decode(json)
  redis.call('HSET', KEY.letterEntries, id, json)
  for _, index in ipairs(entries.indexes) do
    redis.call('ZADD', KEY.letterIndex(index), died_at, id)
  end
  for _, digest in ipairs(entries.names) do
    redis.call('ZADD', KEY.letterNames, 0, digest .. ' ' .. id)
  end
  count_entries(entries, 1)
  redis.call('SADD', KEY.causes, entries.cause)
  if entries.run and is_linked(entries) then redis.call('SADD', KEY.linkedRuns, entries.run) end
end
