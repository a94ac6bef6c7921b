-- If a manager has learned what a task costs at each agent, the cheapest agent is computed beside the least loaded one.
-- Usually it is only recorded for comparison. Where it has proved better, most tasks go to it. Part of balance.lua.

-- Maximum number of recorded choices per capability whose outcome no manager has read yet.
local MAX_CHOICES = 100
local learned_of = {}

-- The second line of the key, if it has one, is JSON: a label, and for each of its values a string like the first line.
local function read_learned(capability)
  local read = redis.call('GET', KEY.learned(capability))
  local own, by_label = string.match(read or '0', '^([^\n]*)\n?(.*)$')
  return { own = own, by_label = by_label ~= '' and cjson.decode(by_label) }
end

-- What has been learned about tasks like this one.
local function learned_for(capability, id)
  learned_of[capability] = learned_of[capability] or read_learned(capability)
  local own, by_label = learned_of[capability].own, learned_of[capability].by_label
  if not by_label then return own end
  -- cjson rejects a lone surrogate.
  local is_read, labels = pcall(cjson.decode, redis.call('HGET', KEY.task(id), TASK.labels) or '{}')
  local value = is_read and labels[by_label.label]
  return value and (by_label.values[value] or '0') or own
end

-- The cheapest agent with a free slot. Load raises an agent's cost by up to a factor of two.
local function cheapest(id, task, learned, load_at)
  local candidates, total = {}, 0
  for name, cost in string.gmatch(learned, ' (%S+) (%S+)') do
    local agent = lazy.agents.offer_of(task.capability, name)
    if agent then
      agent.cost, total = tonumber(cost), total + cost
      candidates[#candidates + 1] = agent
    end
  end
  return lazy.agents.choose(candidates, id, task, function(agent)
    local load = load_at(agent)
    return load and (1 + load) * agent.cost / math.max(total, 1)
  end)
end

-- -> the cheapest agent, if the task is among the share that goes to it | nil
local function favorite(id, task, load_at)
  local learned = learned_for(task.capability, id)
  local share = tonumber(string.match(learned, '^%d+')) or 0
  return share > 0 and lot_of(id, task) % 100 < share and cheapest(id, task, learned, load_at) or nil
end

-- Records which agent gets the next attempt of a task, and which would have been the cheapest.
local function record_choice(id, task, name, load_at)
  local learned, chosen = learned_for(task.capability, id), KEY.chosen(task.capability)
  if learned == 'off' or redis.call('HLEN', chosen) >= MAX_CHOICES then return end
  local other = cheapest(id, task, learned, load_at)
  redis.call('HSET', chosen, id .. ' ' .. next_attempt(task), name .. ' ' .. (other and other.name or ''))
  redis.call('SADD', KEY.choosing, task.capability)
end
