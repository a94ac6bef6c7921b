#!lua flags=allow-oom
-- Sets the share of new work that a release gets. Unless that is 0, the release becomes the newest.
--
-- ARGV[3..]: name, percent, note, a capability of the only service to change | '', the relieved capabilities
-- Reply: 0

-- @include core/registry/common
-- @include services

local name, percent, note, capability = unpack(ARGV, 3, 6)
local all = read_releases()
local rank = next_rank(all)
local release = find_or_create(all, name)
local changed = { release, unpack(release.services) }
if capability ~= '' then
  local service = service_in(release, capability)
  if service == release and has_offered(name, capability) then
    service = add_service(release, first_capabilities(release), release.firstSeenAt)
  elseif service == release then
    service = begin_service(all, release, { capability })
    service.capabilities[capability] = true
  end
  changed = { service }
end
for _, service in ipairs(changed) do
  service.percent, service.note = tonumber(percent), note
  if service.percent > 0 then
    service.rank = rank
    for each in pairs(service.capabilities or first_capabilities(release)) do
      redis.call('SREM', KEY.releaseCapabilities(name), each .. RELIEVED)
    end
  end
end
for i = 7, #ARGV do
  local relieved = ARGV[i]
  redis.call('SADD', KEY.releaseCapabilities(name), relieved .. RELIEVED)
end
write_release(release)
announce('{"kind":"promoted","release":"' .. name .. '"}')
return 0
