-- Decides which releases and versions may run a task (docs/internals/adr/0027). A lazy module of the task and registry scripts, used as
-- lazy.routes. fitting.ts applies the same rules for explanations.
--
-- traits: { release | false, versions: ',ship=2,ship=1,', tags: ',eu,gpu,' }
-- needs: { capability, tags, release, version, rejected_by, agent }; unset ones are false or nil. In the name of a
-- route, '~' marks a release that the task is not pinned to.

-- @include core/policies/releases/records

local traits_by_instance = {}
local function traits_of(instance)
  traits_by_instance[instance] = traits_by_instance[instance] or read_traits(instance)
  return traits_by_instance[instance]
end

local releases = {}
local function service_of(name, capability)
  releases[name] = releases[name] or parse_release(name, redis.call('HGET', KEY.releases, name))
  return service_in(releases[name], capability)
end

local all_releases
local function apart_since(name, caller, called)
  local from, to = service_of(name, caller), service_of(name, called)
  if from == to then return nil end
  if to.percent == 0 and from.percent > 0 then return 0 end
  local function succeeds(other, earlier, capability)
    local service = service_in(other, capability)
    return service.percent > 0 and service.rank > earlier.rank and has_offered(other.name, capability)
  end
  local since
  all_releases = all_releases or read_releases()
  for _, other in pairs(all_releases) do
    if succeeds(other, to, called) and not succeeds(other, from, caller) then
      since = math.min(since or math.huge, service_in(other, called).firstSeenAt)
    end
  end
  return since
end

local function could_run(release, task)
  for tag in string.gmatch(task.requires or '', '[^,]+') do
    if not has_offered(release, task.capability .. '?' .. tag) then return false end
  end
  return has_offered(release, task.capability)
end

-- The distinct traits of the ready agents of a capability. Without `by_tags`, traits that differ only in their tags count
-- as one. It reads one agent per kind, unless that agent is not ready.
local kinds_by_query = {}
local function ready_kinds(capability, by_tags)
  local query = capability .. (by_tags and '?' or '')
  if kinds_by_query[query] then return kinds_by_query[query] end
  local key, kinds, from = KEY.kinds(capability), {}, '-'
  while true do
    local entry = redis.call('ZRANGE', key, from, '+', 'BYLEX', 'LIMIT', 0, 1)[1]
    if not entry then break end
    local kind = decode_traits(entry)
    local agent = redis.call('HGET', KEY.owners, kind.instance)
    from = '(' .. entry
    if not agent then
      -- A manager of a version before 0.4 has removed the agent. A script that only reads leaves the entry.
      redis.pcall('ZREM', key, entry)
    elseif
      (tonumber(redis.call('ZSCORE', KEY.instances, kind.instance)) or 0) > now
      and redis.call('SISMEMBER', KEY.draining, agent) == 0
    then
      kinds[#kinds + 1] = kind
      from = '(' .. string.match(entry, by_tags and '^%S+ %S+ %S+ ' or '^%S+ %S+ ') .. '\255'
    end
  end
  kinds_by_query[query] = kinds
  return kinds
end

local function has_version(traits, needs)
  return is_listed_in(traits.versions, needs.capability .. '=' .. needs.version, ',')
end
local function has_rejected(release, needs) return release and is_listed_in(needs.rejected_by or '', release, ',') end

local function is_version_offered(needs)
  for _, kind in ipairs(ready_kinds(needs.capability, needs.tags)) do
    if has_tags(kind, needs.tags) and has_version(kind, needs) then return true end
  end
  return false
end

local function is_candidate(traits, needs)
  return has_tags(traits, needs.tags)
    and not has_rejected(traits.release, needs)
    and (not needs.version or has_version(traits, needs) or not is_version_offered(needs))
end

local function is_held(traits, needs)
  local service = traits.release and service_of(traits.release, needs.capability)
  if not service or service.percent > 0 then return false end
  return needs.rejected_by or not is_rolled_back(service) or has_offered(service.name, needs.capability .. RELIEVED)
end

local function ready_for(needs)
  local found = {}
  for _, kind in ipairs(ready_kinds(needs.capability, needs.tags)) do
    if is_candidate(kind, needs) then found[#found + 1] = kind end
  end
  return found
end

local function newer(best, release) return best and best.rank > release.rank and best or release end

-- -> { current: name | nil, canary: a release | nil, is_served: some ready agent is a candidate }
local function standing_of(needs)
  if needs.standing then return needs.standing end
  local full, partial, stand_in, has_unreleased
  for _, kind in ipairs(ready_for(needs)) do
    if not is_held(kind, needs) then
      local release = kind.release and service_of(kind.release, needs.capability)
      if not release then
        has_unreleased = true
      elseif release.percent == 100 then
        full = newer(full, release)
      elseif release.percent == 0 then
        stand_in = newer(stand_in, release)
      else
        partial = newer(partial, release)
      end
    end
  end
  local current = full or not has_unreleased and (partial or stand_in)
  needs.standing = {
    current = current and current.name,
    is_served = current or has_unreleased,
    canary = partial and partial ~= current and newer(full, partial) == partial and partial,
  }
  return needs.standing
end

-- Tasks with equal needs share one table, which caches what follows from them.
local known_needs = {}
local function needs_like(capability, tags, release, version, rejected_by, agent)
  local route = encode_route(capability, tags, release, version, rejected_by, agent)
  known_needs[route] = known_needs[route]
    or {
      capability = capability,
      tags = tags,
      release = release and string.match(release, '[^~].*'),
      version = version,
      rejected_by = rejected_by,
      agent = agent,
      route = route,
      fit = {},
    }
  return known_needs[route]
end

local new_work = {}
local function needs_of_new_work(capability)
  new_work[capability] = new_work[capability] or needs_like(capability)
  return new_work[capability]
end

local function traits_fit(traits, needs)
  if needs.release then return traits.release == needs.release and has_tags(traits, needs.tags) end
  if not is_candidate(traits, needs) then return false end
  if not traits.release or needs.agent then return true end
  local standing = standing_of(needs)
  return traits.release == standing.current or not standing.is_served and not is_held(traits, needs)
end

-- The release of an agent. Among those of its replicas, `wanted` prevails. -> name | false: it has none | nil: it is absent
local function release_at(capability, agent, wanted)
  local function is_live(instance) return (tonumber(redis.call('ZSCORE', KEY.instances, instance)) or 0) > now end
  local _, first = decode_offer(redis.call('HGET', KEY.offers(capability), agent) or '')
  local found
  if first and is_live(first) then found = traits_of(first).release end
  if not wanted or found == wanted then return found end
  for _, entry in ipairs(redis.call('ZRANGE', KEY.kinds(capability), 0, -1)) do
    local kind = decode_traits(entry)
    if found ~= wanted and http_agent_of(kind.instance) == agent and is_live(kind.instance) then
      found = kind.release
    end
  end
  return found
end

local function fits(instance, needs)
  if needs.fit[instance] == nil then needs.fit[instance] = traits_fit(traits_of(instance), needs) or false end
  return needs.fit[instance]
end

local function fits_all_readers(needs)
  if needs.tags or needs.agent then return not (needs.tags or needs.release) end
  if not (needs.release or needs.version or needs.rejected_by) then return true end
  local current, is_read = standing_of(needs_of_new_work(needs.capability)).current, false
  for _, kind in ipairs(ready_kinds(needs.capability)) do
    if not kind.release or kind.release == current then
      if not traits_fit(kind, needs) then return false end
      is_read = true
    end
  end
  return is_read or not needs.release
end

-- Whether every agent that reads the usual queue or inbox of such a task fits it.
local function is_shared(needs)
  if needs.is_shared == nil then needs.is_shared = fits_all_readers(needs) end
  return needs.is_shared
end

-- `route`: a route, or a capability for its new work.
local function needs_of_route(route)
  if known_needs[route] then return known_needs[route] end
  if not is_route(route) then return needs_of_new_work(route) end
  local function given(text) return text ~= '' and text end
  local capability, tags, release, version, rejected_by, agent = decode_route(route)
  return needs_like(capability, given(tags), given(release), given(version), given(rejected_by), given(agent))
end

-- Whether another release gets the new work of a capability, so that this agent must not read its queues.
local function is_superseded(instance, capability) return not fits(instance, needs_of_new_work(capability)) end

-- -> name | nil
local function accepting_release(task)
  local best
  for _, stored in pairs(read_releases()) do
    local release = service_in(stored, task.capability)
    if release.firstSeenAt <= tonumber(task.submitted_at) and release.percent > 0 and could_run(release.name, task) then
      best = newer(best, release)
    end
  end
  return best and not has_rejected(best.name, task) and best.name or nil
end

return {
  traits_of = traits_of,
  has_offered = has_offered,
  could_run = could_run,
  has_rejected = has_rejected,
  service_of = service_of,
  apart_since = apart_since,
  release_at = release_at,
  ready_for = ready_for,
  needs_like = needs_like,
  needs_of_new_work = needs_of_new_work,
  standing_of = standing_of,
  fits = fits,
  is_shared = is_shared,
  needs_of_route = needs_of_route,
  is_superseded = is_superseded,
  accepting_release = accepting_release,
}
