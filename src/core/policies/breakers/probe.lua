-- Reserves a breaker's probe. One holder at a time has the lease, and can renew it by calling again.
--
-- ARGV[3..]: name, holder, lease in ms
-- Reply:
--   "granted" | "refused" | "closed": no probe is needed
--   state JSON | ""
--   "half_open" if this call changed it | ""
--   ms now

-- @include common

local name, holder, lease_ms = ARGV[3], ARGV[4], tonumber(ARGV[5])
local before, json = read(name)
if not is_open(before) then return { 'closed', json or '', '', digits(now) } end

local is_mine = before.state == 'half_open' and before.probe and before.probe.holder == holder
local free = free_at(before)
if not is_mine and not (free and now >= free) then return { 'refused', json, '', digits(now) } end

local changed = before.state == 'open' and 'half_open' or ''
local state = cjson.decode(json)
state.state, state.probe = 'half_open', { holder = holder, ['until'] = now + lease_ms }
if changed ~= '' then
  state.since, state.openedAt = now, before.openedAt or before.since
end
return { 'granted', write(name, before, state), changed, digits(now) }
