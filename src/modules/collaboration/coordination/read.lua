-- Reads the state of a round by the clock of Redis.
--
-- ARGV[4..]: number of the round, ms when it closes
-- Reply: {"passed", JSON list of the parties, JSON of their mark | nil} | {"waiting", ms until it closes} | {"expired"}

-- @include common

local round = read_round(ARGV[4])
if round.closes_at ~= tonumber(ARGV[5]) then return { 'expired' } end
if round.passed then
  return { 'passed', round.arrived, redis.call('HGET', key_of('sync-round', ARGV[4]), ROUND.untrusted) }
end
return now < round.closes_at and { 'waiting', round.closes_at - now } or { 'expired' }
