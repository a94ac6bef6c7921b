-- The prelude of the vote scripts.
--
-- ARGV[1..3], common to all scripts:
--   key prefix
--   current time in ms (set only by tests) | '' to use the Redis clock
--   retention in ms after a vote ends
-- Script-specific arguments start at ARGV[4]. Scripts ignore KEYS: see base/redis/script.ts.

-- @include base/redis/now
-- @include base/redis/digits
-- @include core/queue/task/entry-codec

local RETENTION = tonumber(ARGV[3])

-- A vote's member in the indexes, which sort by opening time.
local function place_of(id, opened_at) return string.format('%013.0f', tonumber(opened_at)) .. ' ' .. id end

-- Ends a vote, and notifies its waiters.
local function finish(id, decision)
  local vote = HMGET(KEY.vote(id), VOTE.voters, VOTE.opened_at, VOTE.readers)
  redis.call('HSET', KEY.vote(id), VOTE.decision, decision, VOTE.ended_at, now)
  redis.call('ZADD', KEY.voteTimes, now + RETENTION, id)
  local place = place_of(id, vote.opened_at)
  redis.call('ZREM', KEY.openVotes, place)
  for _, voter in ipairs(cjson.decode(vote.voters)) do
    redis.call('ZREM', KEY.votesDue(voter), place)
  end
  -- A task with many waits reads only the votes in its log of ends (follow.lua).
  for reader in string.gmatch(vote.readers or '', '%S+') do
    local log = KEY.endLog(reader)
    if redis.call('EXISTS', log) == 1 then
      redis.call('RPUSH', log, encode_end(digits(now), encode_target('vote', id)))
    end
  end
  redis.call('PUBLISH', KEY.voteChannel, id)
end
