#!lua flags=no-writes
-- Reads the backlog index, and compares its totals with the ready sets and timers.
--
-- ARGV[4..]: the maximum number of groups, and of ready tasks to read if the index is out of date
-- Reply: 1 if groups were left out | 0, 1 if the index is out of date | 0,
--   {{group, number of tasks, ms of the first, its id, ms of the last start | 0}, ...}

-- @include groups

local max_groups, max_sampled = tonumber(ARGV[4]), tonumber(ARGV[5])
local names = redis.call('ZRANGE', KEY.backlogGroups, '-', '(~', 'BYLEX', 'LIMIT', 0, max_groups + 1)
local is_more = #names > max_groups
names[max_groups + 1] = nil

local groups, is_outdated = {}, false
local totals = { ready = 0, withheld = 0, limited = 0, delayed = 0, blocked = 0, ordered = 0 }
for _, name in ipairs(names) do
  local first, since = unpack(redis.call('ZRANGE', KEY.backlogGroup(name), 0, 0, 'WITHSCORES'))
  if first then
    local _, _, kind = decode_group(name)
    local count = redis.call('ZCARD', KEY.backlogGroup(name))
    if group_of(read_task(first)) ~= name then
      is_outdated, since = true, now
    end
    groups[name] = { kind = kind, count = count, since = tonumber(since), first = first }
    totals[kind] = totals[kind] + count
  end
end

local ready = 0
for class = 0, 3 do
  ready = ready + redis.call('ZCARD', KEY.ready(class))
end
local has_totals = totals.ready + totals.withheld == ready and totals.delayed == redis.call('ZCARD', KEY.timers)
is_outdated = is_outdated or not is_more and not has_totals

local function sample_ready()
  local sampled, left = {}, max_sampled
  for class = 0, 3 do
    for _, id in ipairs(left > 0 and redis.call('ZRANGE', KEY.ready(class), 0, left - 1) or {}) do
      local task = read_task(id)
      local name, since = task.state == 'ready' and group_of(task), tonumber(task.ready_at) or now
      if name then
        local group = sampled[name] or { count = 0, since = math.huge }
        sampled[name], group.count = group, group.count + 1
        if since < group.since then
          group.since, group.first = since, id
        end
      end
      left = left - 1
    end
  end
  return sampled
end

-- Until a manager has indexed the tasks stored before 0.5, the ready tasks themselves are the better source.
if is_outdated then
  for name, group in pairs(groups) do
    if ready <= max_sampled and (group.kind == 'ready' or group.kind == 'withheld') then groups[name] = nil end
  end
  for name, group in pairs(sample_ready()) do
    group.count = math.max(group.count, groups[name] and groups[name].count or 0)
    groups[name] = group
  end
end

local rows = {}
for name, group in pairs(groups) do
  rows[#rows + 1] =
    { name, group.count, group.since, group.first, tonumber(redis.call('HGET', KEY.backlogStarts, name)) or 0 }
end
return { is_more and 1 or 0, is_outdated and 1 or 0, rows }
