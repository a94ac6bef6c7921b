#!lua flags=no-writes
-- Counts the tasks that wait at limits. A side line or a lane is counted by its size, but the tasks of a main line must
-- be read to learn their capabilities.
--
-- ARGV[4..]: the maximum number of keys to check, of limits to count, and of reads that those limits share
-- Reply:
--   1 if tasks were left out | 0
--   for each group of tasks: { capability, class, limits as in TASK.limit, 1 in a side line | 0, number of tasks }
--   for each of their limits: { key, pattern | '', ms until its pause ends | 0, concurrency | -1, slots that are held or
--     promised, 1 if half of its burst is available | 0 }

-- @include core/queue/task/prelude

local max_keys, max_limits, max_reads = tonumber(ARGV[4]), tonumber(ARGV[5]), tonumber(ARGV[6])
local is_more = redis.call('SCARD', KEY.limits) > max_keys
local keys = {}
for _, key in ipairs(redis.call('SRANDMEMBER', KEY.limits, max_keys)) do
  if lazy.limits.has_waiting(key) then
    if #keys < max_limits then
      keys[#keys + 1] = key
    else
      is_more = true
    end
  end
end

local groups, by_name, needed = {}, {}, {}
local function add(capability, class, uses, is_aside, tasks)
  local name = table.concat({ capability, class, uses, tostring(is_aside) }, ' ')
  if not by_name[name] then
    by_name[name] = { capability = capability, class = tonumber(class), uses = uses, is_aside = is_aside, tasks = 0 }
    groups[#groups + 1] = by_name[name]
    for _, use in ipairs(lazy.limits.uses_of(uses)) do
      needed[use.key] = true
    end
  end
  by_name[name].tasks = by_name[name].tasks + tasks
end

local reads_left
-- The first members of a sorted set, as far as reads are left.
local function first_members(index)
  local members = reads_left > 0 and redis.call('ZRANGE', index, 0, reads_left - 1) or {}
  if #members >= reads_left and redis.call('ZCARD', index) > #members then is_more = true end
  return members
end

local function count_line(key, line, class)
  for _, tenant in ipairs(first_members(KEY.turns(class, line))) do
    local waiting = KEY.waiting(class, line, tenant)
    if line ~= key then
      add(string.match(line, '^#([^@]+)', #key + 1), class, key, true, redis.call('ZCARD', waiting))
      reads_left = reads_left - 1
    else
      local ids = first_members(waiting)
      for _, id in ipairs(ids) do
        local capability = redis.call('HGET', KEY.task(id), TASK.capability)
        if capability then add(capability, class, key, false, 1) end
      end
      reads_left = reads_left - #ids
      if reads_left <= 0 and #ids == 0 then return end
    end
  end
end

-- The head of a lane is counted with its line.
local function count_lanes(key)
  if redis.call('SCARD', KEY.lanes(key)) > reads_left then is_more = true end
  for _, lane in ipairs(redis.call('SRANDMEMBER', KEY.lanes(key), reads_left)) do
    local behind = redis.call('ZCARD', KEY.lane(lane)) - 1
    local id = behind > 0 and redis.call('ZRANGE', KEY.lane(lane), 0, 0)[1]
    local head = id and read_task(id)
    if head and head.limit then
      add(head.capability, head.priority, head.limit, lazy.limits.line_of(id, key, head) ~= key, behind)
    end
  end
end

-- Lanes, side lines and main lines each have a share of the reads, so that none hides the others.
local share = math.ceil(max_reads / math.max(1, #keys))
for _, key in ipairs(keys) do
  reads_left = share
  count_lanes(key)
  for _, is_main in ipairs({ false, true }) do
    reads_left = share
    for class = 0, 3 do
      for _, line in ipairs(lazy.limits.lines_of(key, class)) do
        if (line == key) == is_main then count_line(key, line, class) end
      end
    end
  end
end

local states = {}
for key in pairs(needed) do
  local limit, taken = lazy.limits.read_limit(key), redis.call('SCARD', KEY.using(key))
  for _ in pairs(lazy.limits.invitations_of(key)) do
    taken = taken + 1
  end
  local lacks_tokens = limit.tokens and lazy.limits.ms_until_tokens(limit, math.ceil(limit.burst / 2))
  states[#states + 1] = {
    key,
    limit.pattern or '',
    math.max(0, limit.paused_until - now),
    limit.concurrency or -1,
    taken,
    lacks_tokens and 0 or 1,
  }
end
local rows = {}
for i, group in ipairs(groups) do
  rows[i] = { group.capability, group.class, group.uses, group.is_aside and 1 or 0, group.tasks }
end
return { is_more and 1 or 0, rows, states }
