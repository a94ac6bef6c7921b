-- The prelude of the sync point scripts.
--
-- ARGV[1..3], common to all scripts:
--   key prefix
--   current time in ms (set only by tests) | '' to use the Redis clock
--   sync point id
-- Script-specific arguments start at ARGV[4]. Scripts ignore KEYS: see base/redis/script.ts.

-- @include base/redis/now

local id = ARGV[3]

-- Redis itself expires these keys, so the period must be right when it is set. `own`: the caller's setting.
local function retention_or(own)
  return tonumber(redis.call('HGET', KEY.epoch, EPOCH.retention_ms) or '') or tonumber(own)
end

local function read_round(number)
  local round = HMGET(KEY.syncRound(id, number), ROUND.closes_at, ROUND.arrived, ROUND.passed)
  return { closes_at = tonumber(round.closes_at or 0), arrived = round.arrived, passed = round.passed }
end
