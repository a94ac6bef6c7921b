-- A breaker that an operator holds open. The value is the JSON of its state.

-- @include core/policies/breakers/common

local kind = {}

function kind.names() return redis.call('SMEMBERS', KEY.openBreakers) end

function kind.read(name)
  local state, json = read(name)
  return is_open(state) and state.reason ~= nil and json
end

function kind.write(name, value)
  local before = read(name)
  local state = value and cjson.decode(value)
    or { state = 'closed', since = now, trips = 0, by = before.by, rules = before.rules }
  -- Processes ignore a state whose version is lower than one that they have seen.
  local version = math.max(before and before.version or 0, state.version or 0)
  write(name, { state = before and before.state or 'closed', version = version }, state)
end

-- @include modules/storage/configuration/sync
