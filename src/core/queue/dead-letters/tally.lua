#!lua flags=no-writes
-- Reads the stored counts of causes.
--
-- ARGV[4]: the number of messages to return
-- ARGV[5]: JSON, a list of times in ms as strings
-- ARGV[6..]: causes
-- Reply, per cause: {count, id of the newest | '', first time of death in ms | '', {field, count ...},
--   {message, count ...}, {per time: the number that have died since}}

local max_messages, times = tonumber(ARGV[4]), cjson.decode(ARGV[5])
local answers = {}
for i = 6, #ARGV do
  local cause = ARGV[i]
  local index = KEY.letterIndex(cause)
  local recent = {}
  for j, time in ipairs(times) do
    recent[j] = redis.call('ZCOUNT', index, time, '+inf')
  end
  answers[#answers + 1] = {
    redis.call('ZCARD', index),
    redis.call('ZRANGE', index, -1, -1)[1] or '',
    redis.call('ZRANGE', index, 0, 0, 'WITHSCORES')[2] or '',
    redis.call('HGETALL', KEY.causeCounts(cause)),
    redis.call('ZREVRANGE', KEY.causeMessages(cause), 0, max_messages - 1, 'WITHSCORES'),
    recent,
  }
end
return answers
