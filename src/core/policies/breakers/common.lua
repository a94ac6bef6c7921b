-- The preamble of every breaker script. Mirrors core/policies/breakers/rules.ts.
--
-- ARGV[1..2], in every script:
--   prefix of all keys
--   the time in ms (set only by tests) | '': use Redis's clock
-- Script-specific arguments start at ARGV[3]. Scripts ignore KEYS: see base/redis/script.ts.
--
-- A breaker's state is JSON in the hash `breakers`. Breakers that are not closed are also in the set `open-breakers`,
-- which is read when tasks are dispatched.

-- @include base/redis/digits
-- @include base/redis/now

local JITTER, RELEASED_MS, MAX_DOUBLINGS = 0.2, 1000, 20

-- -> the state and its JSON | nil, false
local function read(name)
  local json = redis.call('HGET', KEY.breakers, name)
  return json and cjson.decode(json) or nil, json
end

-- Outlasts the longest delay between two attempts of a task.
local OUTAGE_TTL_MS = 172800000

-- `ms`: the duration of the call that has just shown the outage.
local function begin_outage(name, ms)
  redis.call('SET', KEY.breakerOutage(name), digits(now - ms) .. ' ' .. digits(now), 'PX', digits(OUTAGE_TTL_MS))
end

-- Covers the time that a failure takes to reach the store.
local TOGETHER_MS = 50

-- Ends the outage if a successful call began and ended no earlier than the call that showed it. An earlier call proves
-- nothing, since a service that is shutting down still completes the calls that it has accepted.
local function end_outage(name, began_ago, ended_ago)
  local began, ended = string.match(redis.call('GET', KEY.breakerOutage(name)) or '', '^(%S+) (%S+)$')
  if began and now - began_ago + TOGETHER_MS >= tonumber(began) and now - ended_ago >= tonumber(ended) then
    redis.call('DEL', KEY.breakerOutage(name))
  end
end

local function is_open(state) return state and state.state ~= 'closed' end

-- How many agents a fleet-wide breaker concerns. For a release, it counts up to two.
local function count_agents(name)
  local capability, release = string.match(name, '^%a+:([^:/]+)') or '', string.match(name, '/(.+)$')
  if not release then return redis.call('HLEN', KEY.offers(capability)) end
  local kinds = KEY.kinds(capability)
  return #redis.call('ZRANGE', kinds, '[' .. release .. ' ', '(' .. release .. '!', 'BYLEX', 'LIMIT', 0, 2)
end

-- The open duration in ms, which doubles with each consecutive trip.
local function span_of(rules, trips)
  return math.min(rules.maxOpenMs, rules.openMs * 2 ^ math.min(trips - 1, MAX_DOUBLINGS))
end

-- The open duration plus jitter, so that breakers that opened together do not all probe together.
local function open_for(rules, trips, random) return math.floor(span_of(rules, trips) * (1 + JITTER * random)) end

-- The number of consecutive trips, including this one. The count resets after a quiet period.
local function next_trips(before)
  if not before or before.trips == 0 then return 1 end
  if before.state ~= 'closed' then return before.trips + 1 end
  local quiet_ms = math.max(before.rules.windowMs, 2 * span_of(before.rules, before.trips))
  return now - before.since >= quiet_ms and 1 or before.trips + 1
end

-- -> the time (ms) from which a probe is allowed | nil: an operator holds the breaker open
local function free_at(state)
  if state.state == 'open' then return state.tryAt end
  return state.probe and state.probe['until']
end

-- Stores and publishes a new state. Also notifies the registry's listeners, since an agent's record lists its open
-- breakers. -> the JSON
local function write(name, before, state)
  state.version = (before and before.version or 0) + 1
  local json = cjson.encode(state)
  redis.call('HSET', KEY.breakers, name, json)
  redis.call(is_open(state) and 'SADD' or 'SREM', KEY.openBreakers, name)
  -- Tasks may be withheld for this breaker (core/policies/breakers/gates.lua).
  redis.call('ZADD', KEY.gates, 'XX', digits(now), name)
  redis.call('DEL', KEY.breakerWindow(name), KEY.breakerReporters(name))
  redis.call(
    'PUBLISH',
    KEY.breakerChannel,
    '{"name":' .. cjson.encode(name) .. ',"now":' .. digits(now) .. ',"state":' .. json .. '}'
  )
  local at = string.find(name, '@', 1, true)
  if at and (is_open(before) or false) ~= is_open(state) then
    local capability, agent = string.sub(name, 1, at - 1), string.sub(name, at + 1)
    redis.call(
      'PUBLISH',
      KEY.registryChannel,
      '{"kind":"breaker","agent_id":"'
        .. agent
        .. '","capability":"'
        .. capability
        .. '","open":'
        .. (is_open(state) and 'true' or 'false')
        .. '}'
    )
  end
  return json
end
