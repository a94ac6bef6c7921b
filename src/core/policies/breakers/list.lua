-- Lists the breakers that are open or were open in the last day, and deletes older ones. Closes the breakers that
-- may never get a probe.
--
-- Reply: ms now; then, per breaker: name, state JSON

-- @include common

local DAY_MS, UNPROBED_MS = 86400000, 300000

-- Whether it is the breaker of a capability that its agent, or the whole fleet, no longer offers.
local function is_orphaned(name)
  if string.find(name, '^capability:') then return count_agents(name) == 0 end
  local capability, agent = string.match(name, '^([^@]*)@(.*)$')
  return agent and redis.call('HEXISTS', KEY.offers(capability), agent) == 0
end

local answers = { digits(now) }
local all = redis.call('HGETALL', KEY.breakers)
for i = 1, #all, 2 do
  local name, json = unpack(all, i, i + 1)
  local state = cjson.decode(json)
  local due_at = is_open(state) and free_at(state)
  local is_unprobed = due_at and now - due_at >= UNPROBED_MS
  if
    MAY_WRITE
    and is_unprobed
    and (string.sub(name, 1, 7) == 'tenant:' or string.find(name, '^capability:.*/') or is_orphaned(name))
  then
    json = write(name, state, { state = 'closed', since = now, trips = 0, by = state.by, rules = state.rules })
  end
  if state.state == 'closed' and now - state.since >= DAY_MS then
    if MAY_WRITE then redis.call('HDEL', KEY.breakers, name) end
  else
    answers[#answers + 1] = name
    answers[#answers + 1] = json
  end
end
return answers
