-- The prelude of every replay script.
--
-- ARGV[1..2], for every script:
--   key prefix
--   the time in ms (tests only) | '' to use the Redis clock
-- Each script's own arguments start at ARGV[3]. Scripts ignore KEYS: see base/redis/script.ts.
local PREFIX = ARGV[1]
local now = tonumber(ARGV[2])
if not now then
  local seconds, micros = unpack(redis.call('TIME'))
  now = seconds * 1000 + math.floor(micros / 1000)
end
local REPLAYS = PREFIX .. ':replays'
local function replay_key(id) return PREFIX .. ':replay:' .. id end
