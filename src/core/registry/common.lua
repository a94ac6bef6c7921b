-- The prelude of every registry script.
--
-- ARGV[1..2], for every script:
--   key prefix
--   the time in ms (tests only) | '' to use the Redis clock
-- Each script's own arguments start at ARGV[3]. Scripts ignore KEYS: see base/redis/script.ts.

-- @include base/redis/digits
-- @include base/redis/now
-- @include base/redis/lazy
-- @include presence
-- @include base/redis/lists
-- @include instance-codec
-- @include core/queue/routing/route-codec

-- The lease of an instance that was declared dead. 1: it expired. 2: its process is gone or was replaced.
local EXPIRED, GONE = 1, 2
-- The last heartbeat is kept for a day, longer than the record of a dead agent.
local BEAT_MS = 86400000

-- Formats ms since 1970 as ISO 8601 in UTC. The date uses Howard Hinnant's civil_from_days: years start in March, so
-- that the leap day comes last.
local function iso(at)
  local days = math.floor(at / 86400000)
  local rest = at - days * 86400000
  local shifted = days + 719468
  local era = math.floor(shifted / 146097)
  local day_of_era = shifted - era * 146097
  local leap_days = math.floor(day_of_era / 1460) - math.floor(day_of_era / 36524) + math.floor(day_of_era / 146096)
  local year_of_era = math.floor((day_of_era - leap_days) / 365)
  local day_of_year = day_of_era - (365 * year_of_era + math.floor(year_of_era / 4) - math.floor(year_of_era / 100))
  local month_from_march = math.floor((5 * day_of_year + 2) / 153)
  local day = day_of_year - math.floor((153 * month_from_march + 2) / 5) + 1
  local month = month_from_march < 10 and month_from_march + 3 or month_from_march - 9
  local year = year_of_era + era * 400 + (month <= 2 and 1 or 0)
  return string.format(
    '%04d-%02d-%02dT%02d:%02d:%02d.%03dZ',
    year,
    month,
    day,
    math.floor(rest / 3600000),
    math.floor(rest / 60000) % 60,
    math.floor(rest / 1000) % 60,
    rest % 1000
  )
end

-- Whether an agent consumes from these queues. `name`: a member of KEY.queues, a capability or 'inbox:<agent>'.
local function is_in_use(name)
  local agent = decode_inbox(name)
  if not agent then return redis.call('HLEN', KEY.offers(name)) > 0 end
  local json = redis.call('HGET', KEY.agents, agent)
  return json and redis.call('HEXISTS', KEY.owners, cjson.decode(json).instance) == 1
end

-- An agent's JSON fragment ',"open_breakers":["deploy"]', or ''. Reads all names, because few breakers are open at a
-- time.
local function open_breakers(agent)
  local names, tail = {}, '@' .. agent
  for _, name in ipairs(redis.call('SMEMBERS', KEY.openBreakers)) do
    if string.sub(name, -#tail) == tail then names[#names + 1] = '"' .. string.sub(name, 1, -#tail - 1) .. '"' end
  end
  if #names == 0 then return '' end
  table.sort(names)
  return ',"open_breakers":[' .. table.concat(names, ',') .. ']'
end

-- An agent's full record: the live fields, then the stored ones. `stored`: the stored JSON without its opening '{'.
local function full_record(agent, instance, capacity, stored)
  local in_flight = load_of(instance)
  local status = in_flight >= capacity and 'busy' or 'active'
  if not is_online(agent, instance) then status = 'offline' end
  local beat = tonumber(redis.call('GET', KEY.beat(agent)) or '')
  local stalled = status ~= 'offline' and redis.call('HGET', KEY.stalled, instance)
  return '{"status":"'
    .. status
    .. '","health_status":"'
    .. (redis.call('HGET', KEY.health, agent) or 'unknown')
    .. '","draining":'
    .. (redis.call('SISMEMBER', KEY.draining, agent) == 1 and 'true' or 'false')
    .. ',"in_flight":'
    .. in_flight
    .. open_breakers(agent)
    .. (stalled and ',"stalled_since":"' .. iso(tonumber(stalled)) .. '"' or '')
    .. ',"last_heartbeat":"'
    .. (beat and iso(beat) or string.match(stored, '"updated_at":"([^"]*)"'))
    .. '",'
    .. stored
end

local function announce(json) redis.call('PUBLISH', KEY.registryChannel, json) end

local function announce_changed(agent, json)
  local record = cjson.decode(json)
  local full = full_record(agent, record.instance, record.capacity, string.sub(json, 2))
  announce('{"kind":"changed","agent":' .. full .. '}')
end

local function announce_left(agent, instance, reason)
  announce('{"kind":"left","agent_id":"' .. agent .. '","instance":"' .. instance .. '","reason":"' .. reason .. '"}')
end
