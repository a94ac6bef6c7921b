-- Decides whether an agent may take a task, and ranks those that may (docs/internals/adr/0032). A lazy module, used as
-- lazy.agents.
--
-- Invariant: every grant passes refusal(), and the store selects an agent only with choose(). Slots and
-- the order of classes belong to the agent's scheduler.
--
-- `via` says how task and agent meet:
--   'message': RabbitMQ has delivered the task to the agent
--   'request': the agent asks for a task without a message
--   'failing': likewise, but its latest attempts of the capability have failed
--   'choice': the store selects the agent

-- @include core/queue/task/common
-- @include core/registry/presence

-- Why a policy keeps an agent from a task, or from all tasks of a list if `task` and `via` are nil.
-- `route`: a route | a capability, for its tasks without one | nil: the task has no needs
-- -> 'unfit' if that lasts | a name of the policy's own | nil
-- @hook refused(instance, route, task, via)

-- A retry waits this long for an agent that has not failed it. A last attempt after two or more failures waits longer.
local AVOID_MS, LAST_AVOID_MS = 3000, 30000
-- The agents of a larger fleet are sampled. A task remembers MAX_FAILED agents on which it has failed.
local SAMPLE, MAX_FAILED = 32, 8
-- Added to an agent's load, which is far smaller than each of them.
local UNHEALTHY_RANK, FAILED_RANK = 2e4, 4e4

local names = {}
-- -> the id of the agent | false: the instance is not registered
local function name_of(instance)
  if names[instance] == nil then names[instance] = redis.call('HGET', KEY.owners, instance) end
  return names[instance]
end

local function shared_name_of(instance) return shared_id_of(instance, name_of(instance)) end

local NORMAL, conditions, has_conditions = {}, {}, nil
local function condition_of(instance)
  if has_conditions == nil then has_conditions = redis.call('EXISTS', KEY.draining, KEY.health, KEY.stalled) > 0 end
  local name = has_conditions and name_of(instance)
  if not name then return NORMAL end
  conditions[instance] = conditions[instance]
    or {
      is_draining = redis.call('SISMEMBER', KEY.draining, name) == 1,
      is_unhealthy = redis.call('HGET', KEY.health, name) == 'unhealthy',
      is_stalled = redis.call('HEXISTS', KEY.stalled, instance) == 1,
    }
  return conditions[instance]
end

local online = {}
-- The rules that depend on no task. An agent that asks for work has shown that it is alive.
-- -> 'draining' | 'stalled' | 'offline' | nil
local function unavailability(instance, via)
  local condition = condition_of(instance)
  if condition.is_draining then return 'draining' end
  if via ~= 'choice' then return nil end
  if condition.is_stalled then return 'stalled' end
  if online[instance] == nil then
    -- Only the instances of agents without the SDK have a colon, and only they are judged by their heartbeat.
    online[instance] = is_online(string.find(instance, ':', 1, true) and name_of(instance) or '', instance)
  end
  if not online[instance] then return 'offline' end
end

-- -> { name, instance, capacity }
local function parse_offer(name, offer)
  local capacity, instance = decode_offer(offer)
  names[instance] = name
  return { name = name, instance = instance, capacity = capacity }
end

local function offer_of(capability, name)
  local offer = redis.call('HGET', KEY.offers(capability), name)
  return offer and parse_offer(name, offer)
end

local offered = {}
-- Up to `count` random agents of a capability. Default: a sample, which is the whole of a small fleet.
local function offering(capability, count)
  local query = capability .. ' ' .. (count or SAMPLE)
  if offered[query] then return offered[query] end
  local offers, found = redis.call('HRANDFIELD', KEY.offers(capability), count or SAMPLE, 'WITHVALUES'), {}
  for i = 1, #offers, 2 do
    found[#found + 1] = parse_offer(offers[i], offers[i + 1])
  end
  offered[query] = found
  return found
end

local function is_addressee(instance, address)
  return (name_of(instance) or address) == address or shared_name_of(instance) == address
end

local has_needs = {}
-- Whether an agent has the tags and the address that a route names.
local function has_traits(instance, route)
  local query = instance .. ' ' .. route
  if has_needs[query] == nil then
    local _, tags, _, _, _, address = decode_route(route)
    has_needs[query] = (address == '' or is_addressee(instance, address))
      and (tags == '' or has_tags(read_traits(instance), tags))
  end
  return has_needs[query]
end

-- Whether an agent may take tasks from the list of a route or of a capability.
local function fits(instance, list)
  return (not is_route(list) or has_traits(instance, list)) and not policies.refused(instance, list)
end

local function has_failed(instance, task) return is_listed_in(task.failed_on, instance, ' ') end

local function record_failure(id, task)
  local kept = { task.holder }
  for instance in string.gmatch(task.failed_on or '', '%S+') do
    if instance ~= task.holder and #kept < MAX_FAILED then kept[#kept + 1] = instance end
  end
  redis.call('HSET', KEY.task(id), TASK.failed_on, table.concat(kept, ' '))
end

local refusal

-- Whether a retry waits for an agent that has not failed it.
local function awaits_peer(id, task)
  local failures = tonumber(task.failed_attempts) or 0
  local is_last = failures >= 2 and failures + 1 >= tonumber(task.max_attempts)
  local until_at = task.ready_at + (is_last and LAST_AVOID_MS or AVOID_MS)
  if task.assigned_to or now >= until_at then return false end
  for _, peer in ipairs(offering(task.capability)) do
    if not has_failed(peer.instance, task) and not refusal(peer.instance, id, task, 'choice') then return true end
  end
  return false
end

-- Why an agent may not take a task.
-- -> a result of unavailability() or of the hook | 'unfit' | 'unhealthy' | 'failed' | nil: it may
function refusal(instance, id, task, via)
  local reason = unavailability(instance, via)
  if reason then return reason end
  local address, route = task.assigned_to, required_route(id, task)
  if address and not is_addressee(instance, address) or route and not has_traits(instance, route) then
    return 'unfit'
  end
  reason = policies.refused(instance, route, task, via)
  if reason then return reason end
  if task.least_connections and not address and condition_of(instance).is_unhealthy then return 'unhealthy' end
  if has_failed(instance, task) and awaits_peer(id, task) then return 'failed' end
end

-- The best of the candidates that may take a task: one that has not failed it, then a healthy one, and then the least
-- loaded.
-- `load_at(candidate)`: its load relative to its slots | nil: it has no room. `turn`: rotates the order, for ties.
-- -> the candidate and its rank, which is its load if nothing else counts against it | nil
local function choose(candidates, id, task, load_at, turn)
  local best, best_rank
  for i = 0, #candidates - 1 do
    local candidate = candidates[((turn or 0) + i) % #candidates + 1]
    local rank, instance = load_at(candidate), candidate.instance
    -- The rules take reads, so they are checked only for an agent that could win.
    if rank and (not best or rank < best_rank) and not refusal(instance, id, task, 'choice') then
      if has_failed(instance, task) then rank = rank + FAILED_RANK end
      if condition_of(instance).is_unhealthy then rank = rank + UNHEALTHY_RANK end
      if not best or rank < best_rank then
        best, best_rank = candidate, rank
      end
      if rank == 0 then break end
    end
  end
  return best, best_rank
end

return {
  SAMPLE = SAMPLE,
  name_of = name_of,
  unavailability = unavailability,
  fits = fits,
  refusal = refusal,
  choose = choose,
  offer_of = offer_of,
  offering = offering,
  occupied_slots = load_of,
  record_failure = record_failure,
}
