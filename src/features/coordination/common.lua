#!lua
-- What every script of the sync points begins with: base/redis/script.ts puts this file before each of them.
--
-- ARGV[1..3], of every script:
--   prefix of all keys
--   the time in ms; '' = ask Redis (only tests set it)
--   id of the sync point
-- The arguments of each script begin at ARGV[4]. KEYS is always empty (docs/adr/0001).
local PREFIX, id = ARGV[1], ARGV[3]
local now = tonumber(ARGV[2])
if not now then
  local seconds, micros = unpack(redis.call('TIME'))
  now = seconds * 1000 + math.floor(micros / 1000)
end

local function key_of(kind, part) return PREFIX .. ':' .. kind .. ':' .. id .. ':' .. part end
local function read_round(number)
  local round = HMGET(key_of('sync-round', number), ROUND.closes_at, ROUND.arrived, ROUND.passed)
  return { closes_at = tonumber(round.closes_at or 0), arrived = round.arrived, passed = round.passed }
end
