-- The prelude of the conversation scripts.
--
-- ARGV[1..3], common to all scripts:
--   key prefix
--   current time in ms (set only by tests) | '' to use the Redis clock
--   conversation
-- Script-specific arguments start at ARGV[4]. Scripts ignore KEYS: see base/redis/script.ts.
local PREFIX, id = ARGV[1], ARGV[3]
local now = tonumber(ARGV[2])
if not now then
  local seconds, micros = unpack(redis.call('TIME'))
  now = seconds * 1000 + math.floor(micros / 1000)
end

local WITH_OPEN, TIMES = PREFIX .. ':threads-by:#open-conversations', PREFIX .. ':threads-by:#conversation-times'
local CHANNEL = PREFIX .. ':message:#conversations'
local function key_of(kind, name) return PREFIX .. ':thread-log:#' .. kind .. ':' .. name end
local function list_key(list) return PREFIX .. ':threads-by:#conversations:' .. list end
local STATE, CURRENT, OPEN = key_of('conversation', id), key_of('current-turns', id), key_of('open-turns', id)

local function whole(number) return string.format('%.0f', number) end
local function position(updated, name) return string.format('%013.0f', updated) .. ' ' .. name end

-- -> {id, about, turns, revision, started, updated, retention} | false
local function read_conversation(name)
  local values =
    redis.call('HMGET', key_of('conversation', name), 'about', 'turns', 'revision', 'started', 'updated', 'retention')
  return values[1] and { name, unpack(values) }
end

-- -> {number, 1 if replaced, at, state, request, outcome}
local function read_turn(number)
  local values = redis.call('HMGET', STATE, 'a' .. number, 's' .. number, 'r' .. number, 'o' .. number)
  return { number, redis.call('ZSCORE', CURRENT, number) and 0 or 1, unpack(values) }
end

-- Stores the state and the outcome of a turn, and updates everything that follows from a change.
local function write_turn(number, state, outcome)
  local lists, updated, retention = unpack(redis.call('HMGET', STATE, 'lists', 'updated', 'retention'))
  redis.call('HSET', STATE, 's' .. number, state, 'o' .. number, outcome, 'updated', whole(now))
  redis.call('HINCRBY', STATE, 'revision', 1)
  for list in string.gmatch(lists, '%S+') do
    if updated then redis.call('ZREM', list_key(list), position(updated, id)) end
    redis.call('ZADD', list_key(list), 0, position(now, id))
  end
  if state == 'open' then
    redis.call('ZADD', OPEN, number, number)
  else
    redis.call('ZREM', OPEN, number)
  end
  if redis.call('EXISTS', OPEN) == 1 then
    redis.call('ZADD', WITH_OPEN, 0, id)
    redis.call('ZREM', TIMES, id)
  else
    redis.call('ZREM', WITH_OPEN, id)
    redis.call('ZADD', TIMES, whole(now + retention), id)
  end
  redis.call('PUBLISH', CHANNEL, id)
  return read_turn(number)
end

local function delete(name)
  local state = key_of('conversation', name)
  redis.call('ZREM', WITH_OPEN, name)
  redis.call('ZREM', TIMES, name)
  local lists, updated = unpack(redis.call('HMGET', state, 'lists', 'updated'))
  if not lists then return 0 end
  for list in string.gmatch(lists, '%S+') do
    redis.call('ZREM', list_key(list), position(updated, name))
  end
  redis.call('UNLINK', state, key_of('current-turns', name), key_of('open-turns', name))
  redis.call('PUBLISH', CHANNEL, name)
  return 1
end
