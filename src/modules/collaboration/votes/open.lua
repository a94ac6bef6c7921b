-- Opens a vote.
--
-- ARGV[4..]:
--   id
--   question
--   quorum: "majority" | "unanimous" | "threshold"
--   threshold in thousandths | ''
--   opened_by
--   ms until it ends
--   digest of the request | '' without an idempotency key
--   voters: JSON list
--   tenant | ''
--   untrusted: JSON | ''
--   session | ''
-- Reply: "opened" | "repeated": opened before with the same digest | "conflict": with a different digest

-- @include common

local id, question, quorum, thousandths, opened_by, timeout_ms, digest, voters, tenant, untrusted = unpack(ARGV, 4, 13)
local session = ARGV[14]
local key = KEY.vote(id)
local vote = HMGET(key, VOTE.opened_at, VOTE.digest)
if vote.opened_at then return digest ~= '' and vote.digest == digest and 'repeated' or 'conflict' end
local closes_at = now + tonumber(timeout_ms)
local names = cjson.decode(voters)
redis.call(
  'HSET',
  key,
  VOTE.question,
  question,
  VOTE.quorum,
  quorum,
  VOTE.opened_by,
  opened_by,
  VOTE.opened_at,
  now,
  VOTE.closes_at,
  closes_at,
  VOTE.voters,
  voters,
  VOTE.yes,
  0,
  VOTE.no,
  0,
  VOTE.abstain,
  0,
  VOTE.silent,
  #names
)
if thousandths ~= '' then redis.call('HSET', key, VOTE.thousandths, thousandths) end
if digest ~= '' then redis.call('HSET', key, VOTE.digest, digest) end
if tenant ~= '' then redis.call('HSET', key, VOTE.tenant, tenant) end
if untrusted ~= '' then redis.call('HSET', key, VOTE.untrusted, untrusted) end
if session ~= '' then redis.call('HSET', key, VOTE.session, session) end
local place = place_of(id, now)
for _, voter in ipairs(names) do
  redis.call('HSET', KEY.ballots(id), voter, '')
  redis.call('ZADD', KEY.votesDue(voter), 0, place)
  redis.call('PUBLISH', KEY.votesDueChannel(voter), id)
end
redis.call('ZADD', KEY.votes, 0, place)
redis.call('ZADD', KEY.openVotes, 0, place)
redis.call('ZADD', KEY.voteTimes, closes_at, id)
return 'opened'
