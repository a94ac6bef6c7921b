-- The names of instances (base/instances.ts), and the entries of KEY.offers.

-- Whether it is an agent without the SDK that uses only RabbitMQ.
local function is_bus_only(instance) return string.sub(instance, 1, 4) == 'bus:' end

local function is_http_agent(instance) return string.sub(instance, 1, 5) == 'http:' end

-- The replicas of an HTTP agent share its id. -> that id | nil: it is no HTTP agent
local function http_agent_of(instance) return string.match(instance, '^http:(.*)%-%w+$') end

-- `name`: the id of the instance's record. -> the id that it shares with its replicas
local function shared_id_of(instance, name)
  local is_numbered = name and string.find(name, '%-%-%d+$') and not is_bus_only(instance)
  return http_agent_of(instance) or is_numbered and string.match(instance, '^(.*)%-%w+$') or name
end

-- The name under which all replicas of an HTTP agent receive notices.
local function replicas_of(agent) return 'http:' .. agent end

-- '<capacity> <instance>'. A stored capacity may end in '.0' or '.00'.
local function encode_offer(capacity, instance) return capacity .. ' ' .. instance end

-- -> the capacity and the instance
local function decode_offer(offer)
  local capacity, instance = string.match(offer, '^(%S+) (%S+)')
  return tonumber(capacity or ''), instance
end

-- The member of KEY.queues for the inbox of an agent. Other members are capabilities.
local function encode_inbox(agent) return 'inbox:' .. agent end
local function decode_inbox(name) return string.match(name, '^inbox:(.*)') end
