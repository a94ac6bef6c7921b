-- Adds a message to a thread, and notifies its recipients.
--
-- ARGV[5..]:
--   id of the thread
--   from
--   to | '': all participants except the sender
--   JSON of the message
--   digest of the idempotency key | ''
--   digest of the message, to detect a conflicting use of that key
--   maximum number of messages, bytes and participants per thread
-- Reply:
--   {"sent" | "repeated", its number}
--   {"unknown" | "ended" | "full" | "crowded" | "stranger" | "conflict"}, see redis-store.ts

-- @include common

local id, from, to, json, send, digest = unpack(ARGV, 5, 10)
local max_messages, max_bytes, max_participants = tonumber(ARGV[11]), tonumber(ARGV[12]), tonumber(ARGV[13])
local key, sends = KEY.thread(id), KEY.threadSends(id)
local thread = HMGET(key, THREAD.status, THREAD.participants, THREAD.messages, THREAD.bytes, THREAD.opened_at)
if not thread.status then return { 'unknown' } end
if send ~= '' then
  local number, before = string.match(redis.call('HGET', sends, send) or '', '^(%d+) (.*)$')
  if number then
    if before ~= digest then return { 'conflict' } end
    return { 'repeated', tonumber(number) }
  end
end
if thread.status ~= 'open' then return { 'ended' } end
local participants = cjson.decode(thread.participants)
if to ~= '' and not has(participants, to) then return { 'stranger' } end
if tonumber(thread.messages) >= max_messages or tonumber(thread.bytes) + #json > max_bytes then return { 'full' } end
local place = place_of(id, thread.opened_at)
if not has(participants, from) then
  if #participants >= max_participants then return { 'crowded' } end
  participants[#participants + 1] = from
  redis.call('HSET', key, THREAD.participants, cjson.encode(participants))
  redis.call('ZADD', KEY.threadsBy('agent', from), 0, place)
end

local number = redis.call('HINCRBY', key, THREAD.messages, 1)
redis.call('HINCRBY', key, THREAD.bytes, #json)
redis.call('HSET', key, THREAD.last_message_at, now)
redis.call('HSET', KEY.threadLog(id), number, digits(now) .. ' ' .. json)
redis.call('ZADD', KEY.threadTimes, now + IDLE_MS, id)
if send ~= '' then redis.call('HSET', sends, send, number .. ' ' .. digest) end
for _, who in ipairs(to == '' and participants or { to }) do
  if who ~= from or to == from then
    redis.call('ZADD', KEY.unread(id, who), number, number)
    redis.call('ZADD', KEY.threadsUnread(who), 0, place)
    redis.call('PUBLISH', KEY.messageChannel(who), id .. '.' .. number)
  end
end
return { 'sent', number }
