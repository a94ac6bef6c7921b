-- The prelude of the workflow scripts.
--
-- ARGV[1..2], common to all scripts:
--   key prefix
--   current time in ms (set only by tests) | '' to use the Redis clock
-- Script-specific arguments start at ARGV[3]. Scripts ignore KEYS: see base/redis/script.ts.

-- @include base/redis/now

local CHECK_MS = 60000

-- A workflow's member in the index, which sorts by start time.
local function place_of(id, started_at) return string.format('%013.0f', tonumber(started_at)) .. ' ' .. id end
