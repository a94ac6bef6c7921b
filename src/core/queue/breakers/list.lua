-- Lists the breakers that are open or were open in the last day, and deletes older ones. Closes the breakers of tenants
-- that have no task left to probe with.
--
-- Reply: ms now; then, per breaker: name, state JSON

-- @include common

local DAY_MS, UNPROBED_MS = 86400000, 300000
local answers = { ms(now) }
local all = redis.call('HGETALL', BREAKERS)
for i = 1, #all, 2 do
  local name, json = unpack(all, i, i + 1)
  local state = cjson.decode(json)
  local due_at = is_open(state) and string.sub(name, 1, 7) == 'tenant:' and free_at(state)
  if MAY_WRITE and due_at and now - due_at >= UNPROBED_MS then
    json = write(name, state, { state = 'closed', since = now, trips = 0, by = state.by, rules = state.rules })
  end
  if state.state == 'closed' and now - state.since >= DAY_MS then
    if MAY_WRITE then redis.call('HDEL', BREAKERS, name) end
  else
    answers[#answers + 1] = name
    answers[#answers + 1] = json
  end
end
return answers
