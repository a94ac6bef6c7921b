-- Adds a charge to the costs of its tree. `charge` is decoded from chargeForLua() in redis-store.ts.
local DAY_MS = 86400000
local ROOT_MS = 30 * DAY_MS

-- Sums are stored as strings, because cjson keeps only 14 digits of a number.
local function add_usage(sums, used)
  for unit, amount in pairs(used) do
    sums[unit] = string.format('%.15g', (sums[unit] or 0) + amount)
  end
  return sums
end
local function decoded(json) return json and cjson.decode(json) or {} end
local function row_name(charge, dimensions) return cjson.encode({ charge.capability, dimensions }) end

local function tree_cost_keys(root) return KEY.taskCosts(root), KEY.spenders(root), KEY.spendingSteps(root) end

local function add_to_tree(root, charge)
  local tasks, spenders, steps = tree_cost_keys(root)
  local dimensions = charge.dimensions
  local function add_to(field, index)
    local rows, dated = decoded(redis.call('HGET', tasks, field)), charge.day .. row_name(charge, dimensions)
    rows[dated] = add_usage(rows[dated] or {}, charge.used)
    if redis.call('HSET', tasks, field, cjson.encode(rows)) == 1 then redis.call('RPUSH', index, field) end
  end
  if charge.inner_step then
    if charge.step_label then table.insert(dimensions, { 'step_label', charge.step_label }) end
    add_to(charge.task .. ' ' .. charge.inner_step, steps)
    if charge.step_label then table.remove(dimensions) end
    table.insert(dimensions, { 'in_steps', '' })
  end
  add_to(charge.task, spenders)
  if charge.inner_step then table.remove(dimensions) end
  for _, key in ipairs({ tasks, spenders, steps }) do
    redis.call('PEXPIRE', key, ROOT_MS)
  end
end
