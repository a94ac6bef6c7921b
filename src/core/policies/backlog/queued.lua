#!lua flags=no-writes
-- Counts the ready tasks of each group, relative to one task. The pick lists show how many have started.
--
-- ARGV[4..]: the maximum number of groups, id of the task, ms when it became ready
-- Reply: 1 if the index lacks ready tasks | 0, 1 if the task has started | 0, its pick list | '', its gate | '',
--   {{group, ms of its first task, new tasks, those that are earlier, started tasks, those that are earlier}, ...}

-- @include groups

local max_groups, id, ready_at = ARGV[4], ARGV[5], tonumber(ARGV[6])
local task = read_task(id)
local own_score = task.listed_in and tonumber(redis.call('ZSCORE', KEY.pickList(task.listed_in), id))
local has_started = own_score and own_score < pick_band(task.priority, false)

-- By pick list and class. The groups of one agent share its list.
local unassigned_starts = {}

-- -> how many of a group's `count` tasks have started, and how many of those are earlier
local function count_started(route, class, count)
  local capability, _, _, _, _, agent = decode_route(route)
  local list, band = KEY.pickList(route), pick_band(class, true)
  if redis.call('EXISTS', list) == 0 then list = KEY.pickList(agent == '' and capability or own_list(agent)) end
  local left = unassigned_starts[list .. class] or redis.call('ZCOUNT', list, band_range(band))
  local started = math.min(count, left)
  unassigned_starts[list .. class] = left - started
  if started == 0 then return 0, 0 end
  local rank = has_started and redis.call('ZRANK', list, id)
  local earlier = rank or redis.call('ZCOUNT', list, '-inf', '(' .. digits(band + ready_at))
  return started, math.min(started, math.max(0, earlier - redis.call('ZCOUNT', list, '-inf', '(' .. digits(band))))
end

local rows, uncounted = {}, 0
for class = 0, 3 do
  uncounted = uncounted + redis.call('ZCARD', KEY.ready(class))
end
for _, name in ipairs(redis.call('ZRANGE', KEY.backlogGroups, '-', '(~', 'BYLEX', 'LIMIT', 0, max_groups)) do
  local route, class, kind = decode_group(name)
  local key = KEY.backlogGroup(name)
  local since = (kind == 'ready' or kind == 'withheld') and redis.call('ZRANGE', key, 0, 0, 'WITHSCORES')[2]
  if since then
    local count = redis.call('ZCARD', key)
    local earlier = redis.call('ZRANK', key, id) or redis.call('ZCOUNT', key, '-inf', '(' .. digits(ready_at))
    local started, started_earlier = count_started(route, class, kind == 'ready' and count or 0)
    local new_earlier = math.min(count - started, math.max(0, earlier - started_earlier))
    rows[#rows + 1] = { name, tonumber(since), count - started, new_earlier, started, started_earlier }
    uncounted = uncounted - count
  end
end
return { uncounted > 0 and 1 or 0, has_started and 1 or 0, task.listed_in or '', task.withheld_by or '', rows }
