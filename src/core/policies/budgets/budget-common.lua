-- The prelude of the scripts that change a budget. keys.ts describes the fields.
--
-- ARGV[1..3], in every script: key prefix, root | '#tenant:<name> <the caller's day>', 1 with PostgreSQL | 0

-- @include core/ports/archive/marks
-- @include core/ledger/outbox

local has_postgres = ARGV[3] == '1'
local tenant, day = string.match(ARGV[2], '^#tenant:(.+) (%S+)$')
local root = tenant and '#tenant:' .. tenant or ARGV[2]
-- A tenant's usage must outlast a month.
local IDLE_MS = (tenant and 35 or 30) * 24 * 3600 * 1000
if not tenant and is_archived(root) then return { 'archived', root } end
local key = KEY.budget(root)
local reservations = KEY.budgetReservations(root)

local budget = {}
local stored = redis.call('HGETALL', key)
for i = 1, #stored, 2 do
  budget[stored[i]] = stored[i + 1]
end

-- As ofTenant() in tenant.ts. These fields are derived, and never stored.
local record = tenant and redis.call('HGET', KEY.tenants, tenant)
if record then
  local terms = cjson.decode(record)
  local period = terms.per == 'day' and day or string.sub(day, 1, 7)
  for unit, limit in pairs(terms.budget) do
    budget['most:' .. unit], budget['spent:' .. unit] = limit, budget['used:' .. period .. ':' .. unit]
  end
end

-- As exact() in contract.ts.
local function exact(amount) return string.format('%.15g', amount) end
local function number(field) return tonumber(budget[field]) or 0 end

-- nil deletes the field.
local function set(field, value)
  budget[field] = value
  if value then
    redis.call('HSET', key, field, value)
  else
    redis.call('HDEL', key, field)
  end
end

local function add(field, amount) set(field, exact(math.max(0, number(field) + amount))) end

local function end_reservation(id)
  local json = redis.call('HGET', reservations, id)
  if not json then return end
  redis.call('HDEL', reservations, id)
  add('ended', 1)
  for unit, amount in pairs(cjson.decode(json).amounts) do
    add('reserved:' .. unit, -amount)
  end
  if redis.call('EXISTS', reservations) == 1 then return end
  -- Rounding errors do not outlive the last reservation.
  for field in pairs(budget) do
    if string.sub(field, 1, 9) == 'reserved:' then set(field, nil) end
  end
end

-- Adds a change to the outbox for PostgreSQL: a charge as JSON, if there is one, and the budget, if it has limits.
local function record_change(charge)
  if not has_postgres then return end
  local fields, has_limits =
    { asks = budget.asks, round = budget.round, refused = budget.refused, since = budget.since }
  for field, value in pairs(budget) do
    local kind = string.match(field, '^(%a+):')
    if kind == 'most' or kind == 'spent' then fields[field] = value end
    has_limits = has_limits or kind == 'most'
  end
  add_to_outbox(
    'charges',
    '{"root":'
      .. cjson.encode(root)
      .. (charge and ',"charge":' .. charge or '')
      .. (has_limits and ',"budget":' .. cjson.encode(fields) or '')
      .. '}'
  )
end

-- -> {outcome, {all fields and values}, the tenant's record | nil}
local function reply(outcome)
  redis.call('PEXPIRE', key, IDLE_MS)
  return { outcome, redis.call('HGETALL', key), record }
end
