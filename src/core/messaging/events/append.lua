-- Appends events to the feed with consecutive numbers, dropping duplicates. A 'gap' entry marks where events of a
-- source are missing.
--
-- ARGV[1..]: prefix of all keys, approximate number of entries to keep
-- ARGV[3..], per event; '' if unknown:
--   name
--   text: JSON
--   source: '<user> <instance>'
--   the source's sequence number
--   digest
--   redelivered: 1 if the broker delivered it before | 0
-- Reply: the number of entries added

-- @include base/redis/clock

local max_entries = unpack(ARGV, 2, 2)
-- Only the most recently active sources are tracked. Losses from other sources go undetected.
local MAX_SOURCES = 10000
-- Events remembered in case of redelivery or late arrival. Exceeds the collector's prefetch.
local MAX_SEEN = 2000
-- Only the newest missing numbers of a gap are recorded, since each costs a command within this call.
local MAX_MISSING = 32
-- As in core/messaging/events/rules.ts, which explains them.
local REACH, MAX_SERIES, ABSURD = 10000, 4, 1000000000

local ms = string.format('%.0f', math.floor(redis_time_us() / 1000))
-- Read the last number from the stream itself, so that a failed append leaves no hole.
local newest = unpack(redis.call('XREVRANGE', KEY.feed, '+', '-', 'COUNT', 1))
local seq = newest and tonumber(string.match(newest[1], '^%d+')) or 0
local added = 0

local function add(name, text)
  redis.call(
    'XADD',
    KEY.feed,
    'MAXLEN',
    '~',
    max_entries,
    string.format('%.0f', seq + 1) .. '-' .. ms,
    'e',
    name,
    't',
    text
  )
  seq, added = seq + 1, added + 1
end

-- Processes that share a name number their events independently, so a source has up to four series. `lasts` holds the
-- last number of each.
-- -> the new `lasts`, whether the series is already past the number, and the number after which a gap starts | false
local function follow(lasts, number)
  local nearest, distance
  for i, last in ipairs(lasts) do
    local this = math.abs(number - last - 1)
    if this <= REACH and (not distance or this < distance) then
      nearest, distance = i, this
    end
  end
  local own = nearest and lasts[nearest]
  if own and number <= own then return lasts, true end
  local before, after = own or 0, { number }
  for _, last in ipairs(lasts) do
    if not own and last < number then before = math.max(before, last) end
    if last ~= own and #after < MAX_SERIES then table.insert(after, last) end
  end
  return after, false, before > 0 and number > before + 1 and number - before <= ABSURD and before
end

-- By source: its `lasts`, and the feed's number at its latest event. A batch has few sources, so each is read once and
-- written at the end.
local lasts_of, active_at = {}, {}

local function read_lasts(source)
  local lasts = {}
  for last in string.gmatch(redis.call('HGET', KEY.feedNumbers, source) or '', '%d+') do
    table.insert(lasts, tonumber(last))
  end
  return lasts
end

-- -> whether to append the event. An event with an old number is new if it was recorded as missing, or if this is its
-- first delivery, which means that another process used the same number.
local function add_numbered(source, number, is_redelivered)
  local after, is_passed, lost_after = follow(lasts_of[source] or read_lasts(source), number)
  lasts_of[source] = after
  if is_passed then
    local was_missing = redis.call('ZREM', KEY.feedMissing, source .. ' ' .. string.format('%.0f', number)) == 1
    return was_missing or not is_redelivered
  end
  if lost_after then
    for missing = math.max(lost_after + 1, number - MAX_MISSING), number - 1 do
      redis.call('ZADD', KEY.feedMissing, seq, source .. ' ' .. string.format('%.0f', missing))
    end
    add(
      'gap',
      '{"event":"gap","reason":"lost","source":'
        .. cjson.encode(string.match(source, '[^ ]*$'))
        .. ',"lost":'
        .. string.format('%.0f', number - lost_after - 1)
        .. '}'
    )
  end
  active_at[source] = seq
  return true
end

for i = 3, #ARGV, 6 do
  local name, text, source, number, digest, redelivered = unpack(ARGV, i, i + 5)
  local is_redelivered = redelivered == '1'
  local is_new = true
  number = tonumber(number)
  if number then
    is_new = add_numbered(source, number, is_redelivered)
  elseif digest ~= '' then
    -- Without a number, an event is a duplicate only if its content was seen before and the broker marked it as
    -- redelivered.
    is_new = not (is_redelivered and redis.call('ZSCORE', KEY.feedSeen, digest))
    redis.call('ZADD', KEY.feedSeen, seq, digest)
  end
  if is_new then add(name, text) end
end

for source, at in pairs(active_at) do
  local lasts = lasts_of[source]
  for n, last in ipairs(lasts) do
    lasts[n] = string.format('%.0f', last)
  end
  redis.call('HSET', KEY.feedNumbers, source, table.concat(lasts, ' '))
  redis.call('ZADD', KEY.feedSources, at, source)
end

redis.call('ZREMRANGEBYRANK', KEY.feedSeen, 0, -MAX_SEEN - 1)
redis.call('ZREMRANGEBYRANK', KEY.feedMissing, 0, -MAX_SEEN - 1)
local too_many = redis.call('ZCARD', KEY.feedSources) - MAX_SOURCES
if too_many > 0 then
  for _, source in ipairs(redis.call('ZRANGE', KEY.feedSources, 0, too_many - 1)) do
    redis.call('HDEL', KEY.feedNumbers, source)
  end
  redis.call('ZREMRANGEBYRANK', KEY.feedSources, 0, too_many - 1)
end
return added
