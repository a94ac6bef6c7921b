#!lua flags=allow-oom
-- Deletes the record of a release, unless it has an agent or an unfinished task.
--
-- ARGV[3]: name
-- Reply: 1 | 0

-- @include core/registry/common
-- @include core/policies/releases/traits

local name = ARGV[3]
if redis.call('EXISTS', KEY.pinned(name)) == 1 then return 0 end
local traits = redis.call('HGETALL', KEY.traits)
for i = 1, #traits, 2 do
  if not redis.call('ZSCORE', KEY.instances, traits[i]) then
    -- A manager of a version before 0.4 has forgotten the instance.
    forget_traits(traits[i])
  elseif decode_traits(traits[i + 1]).release == name then
    return 0
  end
end
redis.call('DEL', KEY.releaseCapabilities(name))
return redis.call('HDEL', KEY.releases, name)
