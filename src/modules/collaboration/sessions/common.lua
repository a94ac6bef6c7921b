-- The preamble of every session script.
--
-- ARGV[1..5], in every script:
--   prefix of all keys
--   the time in ms (set only by tests) | '': use Redis's clock
--   retention_ms: how long a session is kept after its last change, unless managers have published a policy
--   session
--   who: the calling agent or client
-- Script-specific arguments start at ARGV[6]. Scripts ignore KEYS: see base/redis/script.ts.

-- @include base/redis/digits
-- @include base/redis/now

local id, who = ARGV[4], ARGV[5]
local given_retention = ARGV[3]
-- Redis itself expires a session, so the period must be right when it is set.
local retention_ms = tonumber(redis.call('HGET', KEY.epoch, EPOCH.retention_ms) or '') or tonumber(given_retention)

local SESSION_KEY, MEMBERS = KEY.session(id), KEY.sessionMembers(id)
local FINDINGS, ACTIONS = KEY.sessionFindings(id), KEY.sessionActions(id)
local QUESTIONS, ASKING = KEY.sessionQuestions(id), KEY.sessionAsking(id)
local ALL = {
  SESSION_KEY,
  MEMBERS,
  FINDINGS,
  ACTIONS,
  QUESTIONS,
  ASKING,
  KEY.sessionCategory(id, 'observation'),
  KEY.sessionCategory(id, 'hypothesis'),
  KEY.sessionCategory(id, 'conclusion'),
}
-- Must match `SESSION_LIMITS` in redis-store.ts.
local MAX_MEMBERS, MAX_FINDINGS, MAX_ACTIONS, MAX_QUESTIONS = 500, 100000, 10000, 10000

-- -> the script's reply if the session accepts no changes | nil
local function refusal()
  local session = HMGET(SESSION_KEY, SESSION.started_at, SESSION.completed_at)
  if not session.started_at then return { 'unknown' } end
  if session.completed_at then return { 'completed' } end
end

-- Whether adding the caller would exceed the participant limit.
local function is_full()
  if redis.call('HEXISTS', MEMBERS, 'm:' .. who) == 1 then return false end
  return tonumber(redis.call('HGET', SESSION_KEY, SESSION.members) or 0) >= MAX_MEMBERS
end

-- Records the caller as a participant. `focus`: JSON | '' to keep it. -> 1 if the caller is new | 0
local function add_participant(focus)
  local known = redis.call('HGET', MEMBERS, 'm:' .. who)
  if known and focus == '' then return 0 end
  local joined_at = known and string.match(known, '"joined_at":(%d+)') or digits(now)
  local rest = focus == '' and '}' or ',"focus":' .. focus .. '}'
  local kind = redis.call('HEXISTS', KEY.agents, who) == 1 and ',"is_agent":true' or ''
  redis.call('HSET', MEMBERS, 'm:' .. who, '{"joined_at":' .. joined_at .. kind .. rest)
  if not known then redis.call('HINCRBY', SESSION_KEY, SESSION.members, 1) end
  return known and 0 or 1
end

-- Whether a task still needs the session.
local function is_referred() return redis.call('EXISTS', KEY.referrers('session:' .. id)) == 1 end

local function expire_in(ms)
  local is_needed = is_referred()
  for _, key in ipairs(ALL) do
    if is_needed then
      redis.call('PERSIST', key)
    else
      redis.call('PEXPIRE', key, digits(ms))
    end
  end
end

-- Decisions are final, so each action is passed only once. An entry older than `changed_at` is outdated.
local function count_decided()
  local session = HMGET(SESSION_KEY, SESSION.actions, SESSION.decided)
  local actions, decided = tonumber(session.actions or 0), tonumber(session.decided or 0)
  while decided < actions and redis.call('HGET', ACTIONS, 's' .. (decided + 1)) ~= 'proposed' do
    decided = decided + 1
  end
  redis.call('HSET', SESSION_KEY, SESSION.decided, decided)
  redis.call('ZADD', KEY.decidedSessions, decided == actions and digits(now) or '0', id)
end

-- Records the time of the change, and restarts the retention period of all of the session's keys.
local function keep()
  redis.call('HSET', SESSION_KEY, SESSION.changed_at, digits(now))
  redis.call('ZADD', KEY.sessions, digits(now), id)
  count_decided()
  expire_in(retention_ms)
end

-- Adds the id and timestamp to the JSON of a new finding or action.
local function numbered(number, json)
  return '{"id":"' .. digits(number) .. '","at":' .. digits(now) .. ',' .. string.sub(json, 2)
end
