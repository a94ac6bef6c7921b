#!lua
-- What every script of the workflows begins with: base/redis/script.ts puts this file before each of them.
--
-- ARGV[1..2], of every script:
--   prefix of all keys
--   the time in ms; '' = ask Redis (only tests set it)
-- The arguments of each script begin at ARGV[3]. KEYS is always empty (docs/adr/0001).
local PREFIX = ARGV[1]
local now = tonumber(ARGV[2])
if not now then
  local seconds, micros = unpack(redis.call('TIME'))
  now = seconds * 1000 + math.floor(micros / 1000)
end
local LIST, LOOKS = PREFIX .. ':workflows', PREFIX .. ':workflow-looks'
local UNDERWAY = PREFIX .. ':workflows-underway'
local LOOK_MS = 60000

local function workflow_key(id) return PREFIX .. ':workflow:' .. id end
local function log_key(id) return PREFIX .. ':workflow-log:' .. id end
local function once_key(id) return log_key(id) .. ':once' end

-- Its member in the list, which is in the order of time.
local function place_of(id, started_at) return string.format('%013.0f', tonumber(started_at)) .. ' ' .. id end
