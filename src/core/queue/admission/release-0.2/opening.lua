-- The stored form of an agent's opening: '<slots> <slots for P0> <instance>[ <prefetch>]'. The level of defaults is a
-- count of leading zeros, because the scripts of release 0.2 fail on an entry with a further field.
local opening_codec = {}

function opening_codec.encode(opening)
  local text = string.rep('0', opening.level) .. opening.slots .. ' ' .. opening.urgent .. ' ' .. opening.instance
  return opening.prefetch == '0' and text or text .. ' ' .. opening.prefetch
end

function opening_codec.decode(text)
  local zeros, slots, urgent, instance, prefetch = string.match(text, '^(0*)(%d+) (%d+) (%S+) ?(%d*)$')
  return {
    instance = instance,
    slots = tonumber(slots),
    urgent = tonumber(urgent),
    prefetch = tonumber(prefetch) or 0,
    level = #zeros,
  }
end
