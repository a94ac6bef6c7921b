-- The names of lists and routes (names.ts), of the groups of the backlog index, and the stored traits of agents.

-- Unset needs are false or nil. '~' marks a release that dispatch has chosen, and to which the task is not pinned.
local function encode_route(capability, tags, release, version, rejected_by, agent)
  return capability
    .. '?'
    .. table.concat({ tags or '', release or '', version or '', rejected_by or '', agent or '' }, ';')
end

-- -> the arguments of encode_route, '' where unset | nil: the name of another pick list
local function decode_route(route) return string.match(route, '^([^?]*)%?([^;]*);([^;]*);([^;]*);([^;]*);(.*)$') end

local function is_route(list) return list and string.find(list, '?', 1, true) end

-- The list of the tasks that only one agent may run.
local function own_list(agent) return '@' .. agent end
-- -> that agent | nil: it is the list of a capability or of a route
local function owner_of(list) return string.match(list, '^@(.*)') end

-- The scores of a list fall into bands: by class, and within a class the started tasks first.
local BAND = 1e13
local function pick_band(class, is_started) return (2 * class + (is_started and 0 or 1)) * BAND end
-- -> the least and the greatest score of a band, as arguments for Redis
local function band_range(band) return digits(band), '(' .. digits(band + BAND) end

-- The release that dispatch has chosen for the unpinned tasks of a route. -> '~<name>' | nil
local function chosen_release(list)
  local _, _, release = decode_route(list or '')
  return release and string.sub(release, 1, 1) == '~' and release or nil
end

-- backlog/groups.ts describes the groups.
local function encode_group(route, class, kind) return route .. ' ' .. class .. ' ' .. kind end
local function decode_group(group) return string.match(group, '^(.*) (%d) (%a+)$') end

-- The traits of an agent with no release, versions or tags.
local NO_TRAITS = '- , ,'

-- An entry of KEY.traits or, with the instance, of KEY.kinds.
-- -> { release | false, versions: ',ship=2,ship=1,', tags: ',eu,gpu,', instance }
local function decode_traits(text)
  local release, versions, tags, instance = string.match(text, '^(%S+) (%S+) (%S+) ?(%S*)$')
  return { release = release ~= '-' and release, versions = versions, tags = tags, instance = instance }
end

-- `tags`: those that a task requires, separated by commas | nil
local function has_tags(traits, tags)
  for tag in string.gmatch(tags or '', '[^,]+') do
    if not is_listed_in(traits.tags, tag, ',') then return false end
  end
  return true
end

local function read_traits(instance) return decode_traits(redis.call('HGET', KEY.traits, instance) or NO_TRAITS) end

local function encode_kind(traits, instance)
  return table.concat({ traits.release or '-', traits.versions, traits.tags, instance }, ' ')
end

-- A member of KEY.releaseRuns.
local function encode_run_choice(run, capability) return run .. ' ' .. capability end
local function decode_run_choice(member) return string.match(member, '^(%S+) (%S+)$') end
