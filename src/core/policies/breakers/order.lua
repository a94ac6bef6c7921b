-- Opens or closes a breaker on behalf of an operator.
--
-- ARGV[3..]:
--   name
--   to: "open" | "closed"
--   by: the operator
--   reason
--   rules: JSON, for a breaker that has no state yet
--   open_ms: how long it stays open | '': until an operator closes it
-- Reply: state JSON | "", "open" | "closed" if this call changed it | "", ms now

-- @include common

local name, to, by, reason, rules, open_ms = unpack(ARGV, 3, 8)
local before, json = read(name)
local state
if to == 'closed' then
  if not is_open(before) then return { json or '', '', digits(now) } end
  state = { state = 'closed', since = now, trips = 0, by = by, reason = reason, rules = before.rules }
else
  state = {
    state = 'open',
    since = now,
    trips = math.max(1, before and before.trips or 0),
    by = by,
    reason = reason,
    rules = before and before.rules or cjson.decode(rules),
  }
  if open_ms ~= '' then state.tryAt = now + tonumber(open_ms) end
end
local changed = (before and before.state or 'closed') ~= to and to or ''
return { write(name, before, state), changed, digits(now) }
