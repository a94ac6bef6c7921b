-- Reads whether agents are alive, and their load. Shared by the registry scripts and the task scripts, whose preludes
-- both define `now`.

-- @include instance-codec

-- -> ms when the lease expires | 1 or 2: the instance was declared dead, and its tasks are being rescued. A heartbeat
-- cannot renew it then; only `forget` removes it.
local function lease_of(instance) return tonumber(redis.call('ZSCORE', KEY.instances, instance) or '') or 0 end

-- Whether an agent is shown as online. An agent without the SDK has no connection to monitor. It sends a heartbeat
-- every third of its lease, and is offline after 5/9 of the lease without one. Its tasks are rescued when the lease
-- expires. Equivalent to `isAlive` in base/instances.ts.
local function is_online(agent, instance)
  local ends = lease_of(instance)
  if ends <= now then return false end
  if not is_bus_only(instance) and not is_http_agent(instance) then return true end
  local beat = tonumber(redis.call('GET', KEY.beat(agent)) or '')
  return not beat or (now - beat) * 9 < (ends - beat) * 5
end

-- Checked once per script: usually no slot is lent.
local any_lent
-- The number of its tasks that wait for other tasks and have lent out their slots. If negative, the number of its slots
-- that are occupied without a task.
local function lent_by(instance)
  if any_lent == nil then any_lent = redis.call('EXISTS', KEY.lent) == 1 end
  return any_lent and tonumber(redis.call('HGET', KEY.lent, instance) or '') or 0
end

-- The number of an agent's occupied slots.
local function load_of(instance)
  local held = redis.call('SCARD', KEY.held(instance))
  -- Clamped, because a task that has just finished may still be counted as lent.
  return (held > 0 or is_http_agent(instance)) and math.max(0, held - lent_by(instance)) or 0
end
