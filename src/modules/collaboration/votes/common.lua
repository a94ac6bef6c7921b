-- The prelude of the vote scripts.
--
-- ARGV[1..3], common to all scripts:
--   key prefix
--   current time in ms (set only by tests) | '' to use the Redis clock
--   retention in ms after a vote ends
-- Script-specific arguments start at ARGV[4]. Scripts ignore KEYS: see base/redis/script.ts.
local PREFIX, RETENTION = ARGV[1], tonumber(ARGV[3])
local now = tonumber(ARGV[2])
if not now then
  local seconds, micros = unpack(redis.call('TIME'))
  now = seconds * 1000 + math.floor(micros / 1000)
end
local VOTES, OPEN, TIMES = PREFIX .. ':votes', PREFIX .. ':open-votes', PREFIX .. ':vote-times'

local function vote_key(id) return PREFIX .. ':vote:' .. id end
local function ballots_key(id) return PREFIX .. ':ballots:' .. id end
local function due_key(voter) return PREFIX .. ':votes-due:' .. voter end

-- A vote's member in the indexes, which sort by opening time.
local function place_of(id, opened_at) return string.format('%013.0f', tonumber(opened_at)) .. ' ' .. id end

-- Ends a vote, and notifies its waiters.
local function finish(id, decision)
  local vote = HMGET(vote_key(id), VOTE.voters, VOTE.opened_at, VOTE.readers)
  redis.call('HSET', vote_key(id), VOTE.decision, decision, VOTE.ended_at, now)
  redis.call('ZADD', TIMES, now + RETENTION, id)
  local place = place_of(id, vote.opened_at)
  redis.call('ZREM', OPEN, place)
  for _, voter in ipairs(cjson.decode(vote.voters)) do
    redis.call('ZREM', due_key(voter), place)
  end
  -- A task with many waits reads only the votes in its log of ends (follow.lua).
  for reader in string.gmatch(vote.readers or '', '%S+') do
    local log = PREFIX .. ':kept:#ends:' .. reader
    if redis.pcall('EXISTS', log) == 1 then redis.call('RPUSH', log, string.format('%.0f', now) .. ' #vote:' .. id) end
  end
  redis.call('PUBLISH', PREFIX .. ':vote-ended', id)
end
