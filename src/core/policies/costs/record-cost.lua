-- Records a charge by task, and without PostgreSQL also by day. Included by the script that adds
-- usage to a budget.

-- @include tree-costs

-- Each time a day grows by ROWS_PER_STAGE rows, its new rows omit one more dimension. After STAGES, they keep only their
-- capability.
local REPEAT_WINDOW_MS, ROWS_PER_STAGE, STAGES = 900000, 5000, 4
-- MAX_SPLIT_DIMENSIONS: the splits of a day, besides that of the tenant.
local SPLIT_BUCKETS, VALUES_PER_BUCKET, MAX_SPLIT_DIMENSIONS = 64, 1024, 64
local DAY_TOTALS_MS = 91 * DAY_MS

-- Records the value of a dimension that `row` omits, if there is room for it. `values` is the day's hash of values.
local function add_to_split(charge, values, row, name, value)
  if name ~= 'tenant' and redis.call('HEXISTS', values, '#split:' .. name) == 0 then
    if (tonumber(redis.call('HGET', values, '#splits')) or 0) >= MAX_SPLIT_DIMENSIONS then return end
    redis.call('HINCRBY', values, '#splits', 1)
    redis.call('HSET', values, '#split:' .. name, 1)
    redis.call('PEXPIRE', values, 2 * DAY_MS)
  end
  local splits, row_id = KEY.daySplits(charge.day), string.sub(redis.sha1hex(row), 1, 12)
  local bucket =
    KEY.daySplitBucket(charge.day, tonumber(string.sub(redis.sha1hex(value), 1, 2), 16) % SPLIT_BUCKETS, name)
  local stored = redis.call('HGET', bucket, value)
  if not stored and redis.call('HLEN', bucket) >= VALUES_PER_BUCKET then return end
  local rows, covered = decoded(stored), row_id .. name
  rows[row_id] = add_usage(rows[row_id] or {}, charge.used)
  redis.call('HSET', bucket, value, cjson.encode(rows))
  redis.call(
    'HSET',
    splits,
    covered,
    cjson.encode(add_usage(decoded(redis.call('HGET', splits, covered)), charge.used))
  )
  redis.call('PEXPIRE', bucket, DAY_TOTALS_MS)
  redis.call('PEXPIRE', splits, DAY_TOTALS_MS)
end

local function add_to_day(charge)
  local totals, values = KEY.dayCosts(charge.day), KEY.dayValues(charge.day)
  local dimensions = charge.dimensions
  if charge.step_group then
    if dimensions[1] and dimensions[1][1] == 'step' then table.remove(dimensions, 1) end
    table.insert(dimensions, 1, { 'step', charge.step_group })
  end
  local row, omitted = row_name(charge, dimensions), {}
  local function omit(dimension)
    if dimension and dimension[2] then
      omitted[#omitted + 1], dimension[2] = { unpack(dimension) }, false
    end
  end
  local sums = redis.call('HGET', totals, row)
  -- A crowded day omits the dimensions with the most values first, so that a label such as a request id does not
  -- displace the others.
  local stages = sums and 0 or math.floor(redis.call('HLEN', totals) / ROWS_PER_STAGE)
  for stage = 1, math.min(stages, STAGES) do
    if stage == STAGES then
      for _, dimension in ipairs(dimensions) do
        omit(dimension)
      end
      dimensions = { { '*', false } }
    else
      local widest, most = nil, -1
      for _, dimension in ipairs(dimensions) do
        local count = dimension[2] and tonumber(redis.call('HGET', values, dimension[1]) or 0) or -1
        if count > most then
          widest, most = dimension, count
        end
      end
      omit(widest)
    end
    row = row_name(charge, dimensions)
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
  redis.call('HSET', totals, row, cjson.encode(add_usage(decoded(sums), charge.used)))
  redis.call('PEXPIRE', totals, DAY_TOTALS_MS)
  for _, dimension in ipairs(omitted) do
    add_to_split(charge, values, row, unpack(dimension))
  end
end

local function charge_key(charge) return KEY.charge(charge.task .. ':' .. charge.id) end

-- Marks a charge as counted. -> true | false if it was counted before | nil if it has no usage
local function is_new_charge(charge)
  if next(charge.used) == nil then return nil end
  local kept_ms = charge.is_open and ROOT_MS or REPEAT_WINDOW_MS
  return redis.call('SET', charge_key(charge), charge.estimate or 1, 'NX', 'PX', kept_ms) and true
end

-- Records a new charge. -> as is_new_charge()
local function record_cost(root, charge_json, has_postgres)
  local charge = cjson.decode(charge_json)
  local is_new = is_new_charge(charge)
  if not is_new then return is_new end
  add_to_tree(root, charge)
  if not has_postgres then add_to_day(charge) end
  return true
end
