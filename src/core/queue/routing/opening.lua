-- The stored form of an agent's opening: '<slots> <slots for P0> <instance>[ <prefetch>]'.
local opening_codec = {}

function opening_codec.encode(opening)
  local text = opening.slots .. ' ' .. opening.urgent .. ' ' .. opening.instance
  return opening.prefetch == '0' and text or text .. ' ' .. opening.prefetch
end

function opening_codec.decode(text)
  local slots, urgent, instance, prefetch = string.match(text, '^(%d+) (%d+) (%S+) ?(%d*)$')
  return {
    instance = instance,
    slots = tonumber(slots),
    urgent = tonumber(urgent),
    prefetch = tonumber(prefetch) or 0,
  }
end
