-- Reads the records of releases. records.ts describes their format.

local RELIEVED = '?#relieved'

local function has_offered(name, offer) return redis.call('SISMEMBER', KEY.releaseCapabilities(name), offer) == 1 end

-- A release whose record was lost counts as the oldest.
local function parse_release(name, text)
  local seen, rank, percent, note = string.match(text or '0 0 100 ', '^(%d+) (%d+) (%d+) (.*)$')
  local services = {}
  if string.find(note, '"services":[', 1, true) then
    local fields = cjson.decode(note)
    services, fields.services = fields.services, nil
    note = cjson.encode(fields)
  end
  return {
    name = name,
    firstSeenAt = tonumber(seen),
    rank = tonumber(rank),
    percent = tonumber(percent),
    note = note,
    services = services,
  }
end

-- By name.
local function read_releases()
  local stored, all = redis.call('HGETALL', KEY.releases), {}
  for i = 1, #stored, 2 do
    all[stored[i]] = parse_release(stored[i], stored[i + 1])
  end
  return all
end

local function service_in(release, capability)
  for _, service in ipairs(release.services) do
    if service.capabilities[capability] then return service end
  end
  return release
end

local function is_rolled_back(service) return string.find(service.note, '"rolledBack":', 1, true) ~= nil end
