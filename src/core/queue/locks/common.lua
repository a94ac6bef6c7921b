-- The prelude of every lock script.
--
-- ARGV[1..2], for every script:
--   key prefix
--   the time in ms (tests only) | '' to use the Redis clock
-- Each script's own arguments start at ARGV[3]. Scripts ignore KEYS: see base/redis/script.ts.
local PREFIX, GIVEN_TIME = ARGV[1], ARGV[2]
local now_us
if GIVEN_TIME == '' then
  local seconds, micros = unpack(redis.call('TIME'))
  now_us = seconds * 1000000 + micros
else
  now_us = tonumber(GIVEN_TIME) * 1000
end
-- All times are in ms since 1970.
local now = math.floor(now_us / 1000)
