-- Counts a ballot, and ends the vote if the remaining ballots cannot change its result.
--
-- ARGV[4..]: id, voter, choice: "yes" | "no" | "abstain", ballot: JSON, untrusted: JSON | '',
--   whether it counts after the decision: 1 | 0
-- Reply:
--   {"counted"}
--   {"ended", all fields of the vote}: counted, and the vote has ended
--   {"repeated"}: the same ballot was already counted
--   {"cast"}: a different ballot was already counted
--   {"stranger"}: not one of the voters
--   {"over"}
--   {"unknown"}: there is no such vote

-- @include common
-- @include core/queue/task/untrusted/keep-mark

local id, voter, choice, ballot, untrusted, accepts_late = unpack(ARGV, 4, 9)
local key = KEY.vote(id)
local vote = HMGET(key, VOTE.opened_at, VOTE.closes_at, VOTE.decision, VOTE.quorum, VOTE.thousandths)
if not vote.opened_at then return { 'unknown' } end
local before = redis.call('HGET', KEY.ballots(id), voter)
if not before then return { 'stranger' } end
if before ~= '' then
  local _, space = string.find(before, ' ', 1, true)
  return { string.sub(before, space + 1) == ballot and 'repeated' or 'cast' }
end
if (vote.decision and accepts_late ~= '1') or now >= tonumber(vote.closes_at) then return { 'over' } end

redis.call('HSET', KEY.ballots(id), voter, string.format('%.0f', now) .. ' ' .. ballot)
if untrusted ~= '' then keep_mark(key, VOTE.untrusted_ballot, untrusted) end
redis.call('ZREM', KEY.votesDue(voter), place_of(id, vote.opened_at))
redis.call('HINCRBY', key, VOTE.silent, -1)
redis.call('HINCRBY', key, choice == 'yes' and VOTE.yes or choice == 'no' and VOTE.no or VOTE.abstain, 1)
if vote.decision then return { 'counted' } end

local counted = redis.call('HMGET', key, VOTE.yes, VOTE.no, VOTE.silent)
local yes, no, silent = tonumber(counted[1]), tonumber(counted[2]), tonumber(counted[3])
-- The voters that have not abstained so far.
local voting = yes + no + silent
local needed = voting
if vote.quorum == 'majority' then
  needed = math.floor(voting / 2) + 1
elseif vote.quorum == 'threshold' then
  needed = math.ceil(tonumber(vote.thousandths) * voting / 1000)
end
needed = math.max(1, needed)
if yes >= needed then
  finish(id, 'approved')
elseif yes + silent < needed then
  finish(id, 'rejected')
else
  return { 'counted' }
end
return { 'ended', redis.call('HGETALL', key) }
