-- Adds a party to a round of a sync point. See redis-store.ts for the rules.
--
-- ARGV[4..]:
--   party
--   parties: JSON list
--   at_least
--   terms: digest of the last two
--   timeout_ms, retention_ms
--   call: an idempotency key | ''
--   task | ''
--   untrusted: JSON | ''
--   tenant | ''
-- Reply: {"arrived", round number, closing time in ms, 1 if the round is new | 0, JSON of the parties if it passes now}
--   | {"stranger"} | {"conflict"} | {"foreign"}

-- @include base/redis/digits
-- @include common
-- @include core/queue/task/untrusted/keep-mark

local party, parties, at_least, terms, timeout_ms, retention_ms, call, task, untrusted, tenant = unpack(ARGV, 4, 13)
local function has(list, wanted)
  for _, each in ipairs(list) do
    if each == wanted then return true end
  end
  return false
end

local repeated = call ~= '' and redis.call('GET', KEY.syncCall(id, call))
if repeated then return { 'arrived', tonumber(repeated), read_round(repeated).closes_at, 0 } end

parties = cjson.decode(parties)
local earlier = task ~= '' and redis.call('GET', KEY.syncParty(id, task))
if earlier and has(parties, earlier) then party = earlier end
if not has(parties, party) then return { 'stranger' } end

local key = KEY.sync(id)
local sync = HMGET(key, SYNC.terms, SYNC.rounds, SYNC.first, SYNC.closes_at)
local rounds, first, all_close_at = tonumber(sync.rounds or 0), tonumber(sync.first or 1), tonumber(sync.closes_at or 0)
if now >= all_close_at then
  first = rounds + 1
elseif sync.terms ~= terms then
  return { 'conflict' }
end
while first <= rounds and read_round(first).closes_at <= now do
  first = first + 1
end

local last = tonumber(redis.call('HGET', key, 'p:' .. party) or 0)
local number, round = math.max(first, last), nil
while number <= rounds do
  round = read_round(number)
  if round.closes_at > now and not (number == last and round.passed) then break end
  number = number + 1
end
local is_new = number > rounds
if is_new then round = { closes_at = now + tonumber(timeout_ms), arrived = '[]' } end

local round_key, completes = KEY.syncRound(id, number), nil
if tenant ~= '' then
  redis.call('HSETNX', round_key, ROUND.tenant, tenant)
  if redis.call('HGET', round_key, ROUND.tenant) ~= tenant then return { 'foreign' } end
end
retention_ms = retention_or(retention_ms)
local function keep(name, closes_at)
  redis.call('PEXPIRE', name, digits(closes_at - now + retention_ms))
  redis.call('ZADD', KEY.syncKept, digits(closes_at), string.sub(name, #PREFIX + 2))
end
local function remember(name, value)
  redis.call('SET', name, value)
  keep(name, round.closes_at)
end
if not round.passed and number ~= last then
  local arrived = cjson.decode(round.arrived)
  arrived[#arrived + 1] = party
  redis.call('HSET', round_key, ROUND.closes_at, digits(round.closes_at), ROUND.arrived, cjson.encode(arrived))
  if untrusted ~= '' then keep_mark(round_key, ROUND.untrusted, untrusted) end
  keep(round_key, round.closes_at)
  if #arrived >= tonumber(at_least) then
    completes = cjson.encode(arrived)
    redis.call('HSET', round_key, ROUND.passed, 1)
    redis.call('PUBLISH', KEY.syncChannel(id), number)
  end
end
all_close_at = math.max(all_close_at, round.closes_at)
redis.call(
  'HSET',
  key,
  SYNC.terms,
  terms,
  SYNC.rounds,
  math.max(rounds, number),
  SYNC.first,
  first,
  SYNC.closes_at,
  digits(all_close_at),
  'p:' .. party,
  number
)
keep(key, all_close_at)
if call ~= '' then remember(KEY.syncCall(id, call), number) end
if task ~= '' then remember(KEY.syncParty(id, task), party) end
return { 'arrived', number, round.closes_at, is_new and 1 or 0, completes }
