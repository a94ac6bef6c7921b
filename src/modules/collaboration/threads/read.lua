-- Stores a read receipt.
--
-- ARGV[5..]: thread id, message number, reader
-- Reply: "read" | "repeated": already read | "stranger": the reader is not a recipient | "unknown": no such message

-- @include common

local id, number, who = unpack(ARGV, 5, 7)
if redis.call('HEXISTS', log_key(id), number) == 0 then return 'unknown' end
local entry = '[' .. cjson.encode(who) .. ','
if redis.call('ZREM', unread_key(id, who), number) == 0 then
  local reads = redis.call('HGET', reads_key(id), number)
  return reads and string.find(reads, entry, 1, true) and 'repeated' or 'stranger'
end
local reads = redis.call('HGET', reads_key(id), number)
redis.call('HSET', reads_key(id), number, (reads and reads .. ',' or '') .. entry .. ms(now) .. ']')
if redis.call('EXISTS', unread_key(id, who)) == 0 then
  redis.call('ZREM', unread_threads_key(who), place_of(id, redis.call('HGET', thread_key(id), THREAD.opened_at)))
end
return 'read'
