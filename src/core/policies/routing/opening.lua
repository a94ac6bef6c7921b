-- The stored form of an agent's opening: '0<slots> <slots for P0> <instance>[ <prefetch>]'. Without the leading zero,
-- which its own agents may omit, release 0.6.0 would begin the tasks that it assigns at level 0.2.
local opening_codec = {}

function opening_codec.encode(opening)
  local text = '0' .. opening.slots .. ' ' .. opening.urgent .. ' ' .. opening.instance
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
