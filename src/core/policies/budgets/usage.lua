#!lua flags=allow-oom
-- Changes the spent and reserved amounts of a budget.
--
-- ARGV[4..], one of:
--   "spend", amounts as JSON, the charge for record_cost(), the reservation that it settles | '',
--     with PostgreSQL: the charge for the outbox
--   "reserve", id, reservation as JSON, 1 for compensation | 0
--   "release", id, id, ...
-- Reply: "done" | "repeated" | JSON of the estimate that a repeated charge was | "granted" | "blocked" | "spent", {all fields and values}

-- @include core/policies/costs/record-cost
-- @include core/ports/archive/marks
-- @include budget-common

local change = ARGV[4]

if change == 'release' then
  for i = 5, #ARGV do
    local reservation = ARGV[i]
    end_reservation(reservation)
  end
  return reply('done')
end

-- Of the earlier periods of this length, keeps the latest, which a caller with a slower clock may still be in.
local function add_to_period(period, amounts)
  local earlier, latest = {}, ''
  for field in pairs(budget) do
    local other = string.match(field, '^used:([%d-]+):')
    if other and #other == #period and other < period then
      earlier[field], latest = other, other > latest and other or latest
    end
  end
  for field, other in pairs(earlier) do
    if other ~= latest then set(field, nil) end
  end
  for unit, amount in pairs(amounts) do
    add('used:' .. period .. ':' .. unit, amount)
  end
end

-- The arguments of "spend".
local spent_json, charge, settled, outbox_entry = unpack(ARGV, 5, 8)

local function reply_to_charge(is_new)
  if is_new ~= false then return reply('done') end
  local mark = redis.call('GET', charge_key(cjson.decode(charge)))
  return reply(mark ~= '1' and mark or 'repeated')
end

if change == 'spend' and tenant then
  local is_new = is_new_charge(cjson.decode(charge))
  if is_new then
    for _, period in ipairs({ day, string.sub(day, 1, 7) }) do
      add_to_period(period, cjson.decode(spent_json))
    end
  end
  if settled ~= '' then end_reservation(settled) end
  return reply_to_charge(is_new)
end

if change == 'spend' then
  local is_new = record_cost(root, charge, has_postgres)
  if is_new then
    for unit, amount in pairs(cjson.decode(spent_json)) do
      add('spent:' .. unit, amount)
      if has_postgres then add('recorded:' .. unit, amount) end
    end
    record_change(outbox_entry)
  end
  if settled ~= '' then end_reservation(settled) end
  return reply_to_charge(is_new)
end

-- As fitOf() and forCompensation() in rules.ts.
local function fit_of(wanted, compensates)
  if (budget.asker or budget.refused) and not compensates then return 'spent' end
  local factor = compensates and 2 or 1
  local fit = 'granted'
  for field in pairs(budget) do
    local unit = string.match(field, '^most:(.+)$')
    if unit then
      local limit, spent, amount = factor * number(field), number('spent:' .. unit), wanted[unit] or 0
      if spent > 0 and spent >= limit or tonumber(exact(spent + amount)) > limit then return 'spent' end
      if amount > 0 and tonumber(exact(spent + number('reserved:' .. unit) + amount)) > limit then fit = 'blocked' end
    end
  end
  return fit
end

local id, json, compensates = ARGV[5], ARGV[6], ARGV[7] == '1'
if redis.call('HEXISTS', reservations, id) == 1 then return reply('granted') end
local wanted = cjson.decode(json).amounts
local fit = fit_of(wanted, compensates)
if fit == 'granted' then
  redis.call('HSET', reservations, id, json)
  for unit, amount in pairs(wanted) do
    add('reserved:' .. unit, amount)
  end
end
local answer = reply(fit)
-- After the budget's own expiry, so that a reserved amount never outlives its reservations.
redis.call('PEXPIRE', reservations, 2 * IDLE_MS)
return answer
