-- Adds an entry to the outbox that outbox.ts describes. Included by the scripts that charge or decide.
local function add_to_outbox(topic, json)
  local seconds, micros = unpack(redis.call('TIME'))
  redis.call('ZADD', KEY.outbox(topic), 'NX', seconds .. string.format('%06d', micros), json)
end

-- Adds a PendingDecision (journal/decisions.ts). `decision`: JSON | '' to add nothing. `more`: further fields, as a JSON
-- fragment with a leading comma.
local function record_decision(decision, more)
  if decision ~= '' then add_to_outbox('decisions', '{"decision":' .. decision .. (more or '') .. '}') end
end
