#!lua flags=allow-oom
-- Stores the records of the first partition's releases in another partition. Releases that only this one has stay.
--
-- ARGV[3..], per release: its name, its record, and its offers, separated by commas
-- Reply: 0

-- @include core/registry/common
-- @include records

for i = 3, #ARGV, 3 do
  local name, record, offers = unpack(ARGV, i, i + 2)
  local key, wanted = KEY.releaseCapabilities(name), {}
  local changes = redis.call('HGET', KEY.releases, name) == record and 0 or 1
  if changes > 0 then redis.call('HSET', KEY.releases, name, record) end
  for offer in string.gmatch(offers, '[^,]+') do
    wanted[offer] = true
    changes = changes + redis.call('SADD', key, offer)
  end
  for _, offer in ipairs(redis.call('SMEMBERS', key)) do
    local is_outdated = not wanted[offer] and string.sub(offer, -#RELIEVED) == RELIEVED
    if is_outdated then changes = changes + redis.call('SREM', key, offer) end
  end
  if changes > 0 then announce(cjson.encode({ kind = 'promoted', release = name })) end
end
return 0
