-- The prelude of the graph scripts.
--
-- ARGV[1..4], common to all scripts:
--   key prefix
--   current time in ms (set only by tests) | '' to use the Redis clock
--   retention_ms: how long a thread is kept after its last write
--   thread
-- Script-specific arguments start at ARGV[5]. Scripts ignore KEYS: see base/redis/script.ts.
local PREFIX, thread = ARGV[1], ARGV[4]
local retention_ms = tonumber(ARGV[3])
local now = tonumber(ARGV[2])
if not now then
  local seconds, micros = unpack(redis.call('TIME'))
  now = seconds * 1000 + math.floor(micros / 1000)
end

local THREADS = PREFIX .. ':graphs'
local function state_key(name) return PREFIX .. ':graph:' .. name end
local function names_key(name) return PREFIX .. ':graph-names:' .. name end
local STATE, NAMES = state_key(thread), names_key(thread)

-- Records the period too, so that the time of the last write can be derived. `from`: by default, now.
local function keep(name, ms, from)
  redis.call('ZADD', THREADS, string.format('%.0f', (from or now) + ms), name)
  redis.call('HSET', state_key(name), '#kept', string.format('%.0f', ms))
end
local function delete(name)
  redis.call('UNLINK', state_key(name), names_key(name))
  redis.call('ZREM', THREADS, name)
end

-- Whether a newer attempt owns the thread. `token` is '' for a thread that belongs to no task.
local function is_stale(token)
  return token ~= '' and tonumber(redis.call('HGET', STATE, '#token') or 0) > tonumber(token)
end
