-- Counts call results, and opens the breakers whose failure rate reaches the threshold.
--
-- ARGV[3..], per report, as written by `argumentsOf` in core/policies/breakers/redis-store.ts; "" for an absent value:
--   name
--   succeeded: number of calls
--   failed: number of calls
--   rules_json
--   by: the reporting instance
--   trip: 1: open whatever the window holds; with a reporter, only if most agents are failing | 0
--   err: JSON
--   reporter: the agent that reports for a capability
--   fails: 1 if the capability is failing on this agent | 0
--   unless: this breaker stays closed while the named breaker is open
--   random: a number from 0 to 1
--   window_ms
--   own_calls: number of calls in the reporter's window
--   began_ago, ended_ago: the ms since the latest successful call began, and since it ended
-- Reply, per report: state JSON | "", "open" if this call opened it | "", ms now
--
-- The window is divided into slices. Its hash counts '<ms of the slice> s' (succeeded) and '<ms> f' (failed).
-- A second hash holds each agent's latest report: '<ms> <1 if failing> <number of calls>'.

-- @include common

local SLICES = 6

-- -> whether this has begun the count
local function add(key, slice, letter, count)
  return count > 0 and redis.call('HINCRBY', key, digits(slice) .. ' ' .. letter, count) == count
end

-- Deletes the entries from up to `since`. `at`: 0 if their names begin with the time, 1 if their values do.
local function prune(key, since, at)
  local all = redis.call('HGETALL', key)
  for i = 1, #all, 2 do
    if tonumber(string.match(all[i + at], '^%S+')) <= since then redis.call('HDEL', key, all[i]) end
  end
end

-- -> the calls that succeeded and failed after `since`
local function sum(key, since)
  local calls = { s = 0, f = 0 }
  local all = redis.call('HGETALL', key)
  for i = 1, #all, 2 do
    local at, letter = string.match(all[i], '^(%S+) (.*)$')
    if tonumber(at) > since then calls[letter] = calls[letter] + all[i + 1] end
  end
  return calls.s, calls.f
end

-- The agents that have reported on the capability since then, but not on the tenant. An agent reports on a tenant only
-- after a failure, so these are not failing.
local function silent_agents(capability, tenant_key, since)
  local silent = 0
  local all = redis.call('HGETALL', KEY.breakerReporters('capability:' .. capability))
  for i = 1, #all, 2 do
    local is_recent = tonumber(string.match(all[i + 1], '^%S+')) > since
    if is_recent and redis.call('HEXISTS', tenant_key, all[i]) == 0 then silent = silent + 1 end
  end
  return silent
end

-- Whether most agents of a capability are failing. False if only one of several agents has reported. With several
-- reporters, each contributes at most half of the required volume.
local function majority_fails(name, key, since, volume)
  local agents, failing, calls = 0, 0, 0
  local max = math.ceil(volume / 2)
  local all = redis.call('HGETALL', key)
  for i = 1, #all, 2 do
    local at, fails, own_calls = string.match(all[i + 1], '^(%S+) (%d) ?(%d*)')
    if tonumber(at) > since then
      agents = agents + 1
      calls = calls + math.min(max, tonumber(own_calls) or max)
      if fails == '1' then failing = failing + 1 end
    end
  end
  local capability, of_release = string.match(name, '^tenant:([^:]+)[^/]*(.*)$')
  if capability then agents = agents + silent_agents(capability .. of_release, key, since) end
  if agents == 1 and count_agents(name) > 1 then return false end
  return agents == 0 or failing * 2 > agents and (agents == 1 or calls >= volume)
end

local answers = {}
for i = 3, #ARGV, 15 do
  local name, succeeded, failed, rules_json, by, trip, err = unpack(ARGV, i, i + 6)
  local reporter, fails, unless, random, window_ms, own_calls, began_ago, ended_ago = unpack(ARGV, i + 7, i + 14)
  succeeded, failed, window_ms = tonumber(succeeded), tonumber(failed), tonumber(window_ms)
  local before, json = read(name)
  local changed = ''
  -- Calls that end while the breaker is open began before it opened, so they are not counted.
  if not is_open(before) then
    if began_ago ~= '' then end_outage(name, tonumber(began_ago), tonumber(ended_ago)) end
    local window, reporters = KEY.breakerWindow(name), KEY.breakerReporters(name)
    local width = math.max(1, math.floor(window_ms / SLICES))
    local slice = now - now % width
    local begins_successes, begins_failures = add(window, slice, 's', succeeded), add(window, slice, 'f', failed)
    -- The keys of a busy breaker never expire.
    if begins_successes or begins_failures then
      prune(window, now - window_ms, 0)
      prune(reporters, now - window_ms, 1)
    end
    if succeeded + failed > 0 then redis.call('PEXPIRE', window, digits(window_ms * 2)) end
    if reporter ~= '' then
      redis.call('HSET', reporters, reporter, digits(now) .. ' ' .. fails .. ' ' .. own_calls)
      redis.call('PEXPIRE', reporters, digits(window_ms * 2))
    end
    local opens = trip == '1'
    if not opens and failed > 0 then
      local rules = cjson.decode(rules_json)
      local all_succeeded, all_failed = sum(window, now - window_ms)
      local all = all_succeeded + all_failed
      opens = all_failed > 0 and all >= rules.volume and all_failed * 100 >= rules.percent * all
    end
    if opens and reporter ~= '' then
      opens = majority_fails(name, reporters, now - window_ms, cjson.decode(rules_json).volume)
    end
    if opens and (unless == '' or redis.call('SISMEMBER', KEY.openBreakers, unless) == 0) then
      local rules = cjson.decode(rules_json)
      local trips = next_trips(before)
      local try_at = now + open_for(rules, trips, tonumber(random))
      local state = { state = 'open', since = now, trips = trips, tryAt = try_at, by = by, rules = rules }
      if err ~= '' then state.error = cjson.decode(err) end
      json, changed = write(name, before, state), 'open'
    end
  end
  answers[#answers + 1] = json or ''
  answers[#answers + 1] = changed
  answers[#answers + 1] = digits(now)
end
return answers
