-- The prelude of the thread scripts.
--
-- ARGV[1..4], common to all scripts:
--   key prefix
--   current time in ms (set only by tests) | '' to use the Redis clock
--   retention in ms after a thread ends
--   idle time in ms after which an open thread is archived
-- Script-specific arguments start at ARGV[5]. Scripts ignore KEYS: see base/redis/script.ts.
local PREFIX, RETENTION, IDLE_MS = ARGV[1], tonumber(ARGV[3]), tonumber(ARGV[4])
local now = tonumber(ARGV[2])
if not now then
  local seconds, micros = unpack(redis.call('TIME'))
  now = seconds * 1000 + math.floor(micros / 1000)
end
local THREADS, TIMES = PREFIX .. ':threads', PREFIX .. ':thread-times'

local function thread_key(id) return PREFIX .. ':thread:' .. id end
local function log_key(id) return PREFIX .. ':thread-log:' .. id end
local function reads_key(id) return PREFIX .. ':thread-reads:' .. id end
local function by_key(kind, value) return PREFIX .. ':threads-by:' .. kind .. ':' .. value end
-- A participant's threads with unread messages, and the numbers of the unread messages in one thread.
local function unread_threads_key(who) return PREFIX .. ':threads-unread:' .. who end
local function unread_key(id, who) return PREFIX .. ':unread:' .. id .. ':' .. who end

local function ms(value) return string.format('%.0f', value) end

-- A thread's member in the indexes, which sort by opening time.
local function place_of(id, opened_at) return string.format('%013.0f', tonumber(opened_at)) .. ' ' .. id end

local function has(list, wanted)
  for _, one in ipairs(list) do
    if one == wanted then return true end
  end
  return false
end

-- Limits the size of the messages in one reply, so that other Redis clients are not blocked for long.
local MAX_BYTES = 1048576

-- Appends a message and its read receipts to a reply. -> the size of the message
local function add_message(answer, id, number)
  local json = redis.call('HGET', log_key(id), number)
  if not json then return 0 end
  answer[#answer + 1] = id
  answer[#answer + 1] = number
  answer[#answer + 1] = json
  answer[#answer + 1] = redis.call('HGET', reads_key(id), number) or ''
  return #json
end
