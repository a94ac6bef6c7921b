-- Records the result of a probe that probe.lua granted. If the lease has passed to another holder, only a success
-- counts. Without that exception, a breaker whose calls outlast the lease would never close.
--
-- ARGV[3..]:
--   name
--   holder
--   result: "succeeded" | "failed" | "released": no result
--   random: a number from 0 to 1
--   err: JSON | ""
-- Reply: state JSON | "", "closed" | "open" if this call changed it | "", ms now

-- @include common

local name, holder, result, random, err = unpack(ARGV, 3, 7)
local before, json = read(name)
local is_mine = before and before.probe and before.probe.holder == holder
if not before or before.state ~= 'half_open' or not (is_mine or result == 'succeeded') then
  return { json or '', '', digits(now) }
end

local state, changed = cjson.decode(json), ''
state.probe, state.tryAt, state.reason, state.since = nil, nil, nil, now
if result == 'succeeded' then
  state.state, state.error, changed = 'closed', nil, 'closed'
  -- The service may fail again under load, so its outage lasts until another call succeeds.
  if not string.find(name, '^tenant:') and not string.find(name, '@', 1, true) then begin_outage(name, 0) end
elseif result == 'failed' then
  state.state, state.trips, state.by, changed = 'open', before.trips + 1, holder, 'open'
  state.tryAt = now + open_for(before.rules, state.trips, tonumber(random))
  if err ~= '' then state.error = cjson.decode(err) end
else
  state.state, state.tryAt = 'open', now + RELEASED_MS
end
return { write(name, before, state), changed, digits(now) }
