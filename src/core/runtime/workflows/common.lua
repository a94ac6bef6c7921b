-- The prelude of the workflow scripts.
--
-- ARGV[1..2], common to all scripts:
--   key prefix
--   current time in ms (set only by tests) | '' to use the Redis clock
-- Script-specific arguments start at ARGV[3]. Scripts ignore KEYS: see base/redis/script.ts.
local PREFIX = ARGV[1]
local now = tonumber(ARGV[2])
if not now then
  local seconds, micros = unpack(redis.call('TIME'))
  now = seconds * 1000 + math.floor(micros / 1000)
end
local LIST, CHECKS = PREFIX .. ':workflows', PREFIX .. ':workflow-looks'
local UNDERWAY = PREFIX .. ':workflows-underway'
local CHECK_MS = 60000

local function workflow_key(id) return PREFIX .. ':workflow:' .. id end
local function log_key(id) return PREFIX .. ':workflow-log:' .. id end
local function once_key(id) return log_key(id) .. ':once' end

-- A workflow's member in the index, which sorts by start time.
local function place_of(id, started_at) return string.format('%013.0f', tonumber(started_at)) .. ' ' .. id end
