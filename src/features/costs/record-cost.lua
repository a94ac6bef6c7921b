-- Records a charge by task and by day. Prepended to the script that adds usage to a budget. memory-store.ts has the same
-- rules, and rules.ts explains the constants.
--
-- `charge` is the JSON of chargeForLua() in redis-store.ts.
-- -> true | false if the charge was recorded before, in which case the caller must not add it to the budget either
local function record_cost(prefix, root, charge_json)
  local DAY_MS, REPEAT_WINDOW_MS, ROWS_PER_STAGE, STAGES = 86400000, 900000, 5000, 4
  local ROOT_MS, DAY_TOTALS_MS = 30 * DAY_MS, 91 * DAY_MS
  local charge = cjson.decode(charge_json)
  if next(charge.used) == nil then return true end
  local mark = prefix .. ':budget:charge:' .. charge.task .. ':' .. charge.id
  if not redis.call('SET', mark, 1, 'NX', 'PX', charge.is_open and ROOT_MS or REPEAT_WINDOW_MS) then return false end

  -- Sums are stored as strings, because cjson keeps only 14 digits of a number.
  local function add_usage(sums)
    for unit, amount in pairs(charge.used) do sums[unit] = string.format('%.15g', (sums[unit] or 0) + amount) end
    return sums
  end
  local function decoded(json) return json and cjson.decode(json) or {} end
  local dimensions = charge.dimensions
  local function row_name() return cjson.encode({ charge.capability, dimensions }) end

  local tasks, spenders = prefix .. ':budget:costs:{' .. root .. '}', prefix .. ':budget:spenders:{' .. root .. '}'
  local steps = prefix .. ':budget:steps:{' .. root .. '}'
  local function add_to(field, index)
    local rows, dated = decoded(redis.call('HGET', tasks, field)), charge.day .. row_name()
    rows[dated] = add_usage(rows[dated] or {})
    if redis.call('HSET', tasks, field, cjson.encode(rows)) == 1 then redis.call('RPUSH', index, field) end
  end
  if charge.inner_step then
    add_to(charge.task .. ' ' .. charge.inner_step, steps)
    table.insert(dimensions, { 'in_steps', '' })
  end
  add_to(charge.task, spenders)
  if charge.inner_step then table.remove(dimensions) end
  for _, key in ipairs({ tasks, spenders, steps }) do redis.call('PEXPIRE', key, ROOT_MS) end

  local totals, values = prefix .. ':budget:day:' .. charge.day, prefix .. ':budget:day-values:' .. charge.day
  if charge.step_group then
    if dimensions[1] and dimensions[1][1] == 'step' then table.remove(dimensions, 1) end
    table.insert(dimensions, 1, { 'step', charge.step_group })
  end
  local row = row_name()
  local sums = redis.call('HGET', totals, row)
  -- A crowded day omits the dimensions with the most values first, so that a label such as a request id does not
  -- displace the others.
  local stage = sums and 0 or math.floor(redis.call('HLEN', totals) / ROWS_PER_STAGE)
  for omitted = 1, math.min(stage, STAGES) do
    if omitted == STAGES then
      dimensions = { { '*', false } }
    else
      local widest, most = nil, -1
      for _, dimension in ipairs(dimensions) do
        local count = dimension[2] and tonumber(redis.call('HGET', values, dimension[1]) or 0) or -1
        if count > most then widest, most = dimension, count end
      end
      if widest then widest[2] = false end
    end
    row = row_name()
    sums = redis.call('HGET', totals, row)
    if sums then break end
  end
  if not sums then
    for _, dimension in ipairs(dimensions) do
      if dimension[2] and redis.call('HSETNX', values, dimension[1] .. '=' .. dimension[2], 1) == 1 then
        redis.call('HINCRBY', values, dimension[1], 1)
      end
    end
    redis.call('PEXPIRE', values, 2 * DAY_MS)
  end
  redis.call('HSET', totals, row, cjson.encode(add_usage(decoded(sums))))
  redis.call('PEXPIRE', totals, DAY_TOTALS_MS)
  return true
end
