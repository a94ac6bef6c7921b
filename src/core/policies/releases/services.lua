-- Writes the records of releases, and assigns capabilities to their services.

-- @include core/registry/common
-- @include records

local function write_release(release)
  local note = release.note
  if #release.services > 0 then
    local fields = note == '' and {} or cjson.decode(note)
    fields.services = release.services
    note = cjson.encode(fields)
  end
  local record = { digits(release.firstSeenAt), release.rank, release.percent, note }
  redis.call('HSET', KEY.releases, release.name, table.concat(record, ' '))
end

local function next_rank(all)
  local top = 0
  for _, release in pairs(all) do
    for _, service in ipairs({ release, unpack(release.services) }) do
      top = math.max(top, service.rank)
    end
  end
  return top + 1
end

local function find_or_create(all, name)
  all[name] = all[name] or parse_release(name, digits(now) .. ' ' .. next_rank(all) .. ' 100 ')
  return all[name]
end

-- -> a set of the capabilities that belong to none of `release.services`
local function first_capabilities(release)
  local found = {}
  for _, offer in ipairs(redis.call('SMEMBERS', KEY.releaseCapabilities(release.name))) do
    if not string.find(offer, '?', 1, true) and service_in(release, offer) == release then found[offer] = true end
  end
  return found
end

local function add_service(release, capabilities, first_seen_at)
  table.insert(release.services, {
    name = release.name,
    firstSeenAt = first_seen_at,
    rank = release.rank,
    percent = release.percent,
    note = release.note,
    capabilities = capabilities,
  })
  return release.services[#release.services]
end

-- A further service becomes the newest for its capabilities, however old the name of its release is.
local function begin_service(all, release, capabilities)
  local service, previous = add_service(release, {}, now), nil
  for name, other in pairs(all) do
    for _, capability in ipairs(capabilities) do
      local rival = has_offered(name, capability) and service_in(other, capability)
      if rival and (not previous or rival.rank > previous.rank) then previous = rival end
    end
  end
  if previous and previous.rank > service.rank then service.rank = next_rank(all) end
  -- The rollback of another service applies only if the two have shared their previous release too.
  if previous and is_rolled_back(service) and #all[previous.name].services == 0 then
    service.percent, service.note = 100, ''
  end
  return service
end

-- Call it before the offers of the agent are recorded. `capabilities`: sorted.
local function join_service(all, name, capabilities)
  local is_new, release = not all[name], find_or_create(all, name)
  local service, added = nil, {}
  for _, capability in ipairs(capabilities) do
    if has_offered(name, capability) or service_in(release, capability) ~= release then
      service = service or service_in(release, capability)
    else
      added[#added + 1] = capability
    end
  end
  if #added == 0 and not is_new then return end
  if not service and (#release.services > 0 or redis.call('EXISTS', KEY.releaseCapabilities(name)) == 1) then
    service = begin_service(all, release, added)
  end
  for _, capability in ipairs(service and service ~= release and added or {}) do
    service.capabilities[capability] = true
  end
  write_release(release)
end

-- Once an agent can take the new work of a capability, no release that was rolled back gets it again.
local function relieve(all, capability)
  for name, release in pairs(all) do
    if is_rolled_back(service_in(release, capability)) and has_offered(name, capability) then
      redis.call('SADD', KEY.releaseCapabilities(name), capability .. RELIEVED)
    end
  end
end
