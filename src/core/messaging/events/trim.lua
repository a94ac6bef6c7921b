#!lua flags=allow-oom
-- Deletes the events that were stored before a time.
--
-- ARGV[1..]: prefix of all keys, that time in ms, 1 to only count them | 0
-- Reply: their number

-- @include base/redis/digits

local FEED, before, is_dry = KEY.feed, tonumber(ARGV[2]), ARGV[3] == '1'
local function seq_of(entry) return tonumber(string.match(entry[1], '^%d+')) end
local function is_old(entry) return tonumber(string.match(entry[1], '%d+$')) < before end
local function trimmed(seq)
  return '{"event":"gap","reason":"trimmed","from":' .. digits(seq) .. ',"to":' .. digits(seq) .. '}'
end

local oldest = redis.call('XRANGE', FEED, '-', '+', 'COUNT', 1)[1]
if not oldest or not is_old(oldest) then return 0 end
local newest = redis.call('XREVRANGE', FEED, '+', '-', 'COUNT', 1)[1]
-- Bisects to the first number that is kept.
local low, high = seq_of(oldest) + 1, seq_of(newest) + 1
while low < high do
  local middle = math.floor((low + high) / 2)
  if is_old(redis.call('XRANGE', FEED, digits(middle), '+', 'COUNT', 1)[1]) then
    low = middle + 1
  else
    high = middle
  end
end
local count = low - seq_of(oldest) - (oldest[2][4] == trimmed(seq_of(oldest)) and 1 or 0)
if is_dry then return count end
if low <= seq_of(newest) then
  redis.call('XTRIM', FEED, 'MINID', digits(low))
elseif count > 0 then
  -- Numbering continues from the newest entry, and readers wait at its id, so a gap takes its place.
  redis.call('UNLINK', FEED)
  redis.call('XADD', FEED, newest[1], 'e', 'gap', 't', trimmed(seq_of(newest)))
end
return count
