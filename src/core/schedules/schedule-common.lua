-- Shared code of the schedule scripts.

-- @include core/queue/task/common

-- How often a manager checks whether a held occurrence can fire.
local RECHECK_MS = 1000

-- The occurrences that were due and could not fire yet, oldest first.
local function held_of(key)
  local schedule = HMGET(key, SCHEDULE.queued_at, SCHEDULE.queued_later)
  local held = {}
  for moment in string.gmatch((schedule.queued_at or '') .. ' ' .. (schedule.queued_later or ''), '%S+') do
    held[#held + 1] = moment
  end
  return held
end

local function set_held(key, held)
  redis.call('HDEL', key, SCHEDULE.queued_at, SCHEDULE.queued_later, SCHEDULE.waits_for)
  if held[1] then redis.call('HSET', key, SCHEDULE.queued_at, held[1]) end
  if held[2] then redis.call('HSET', key, SCHEDULE.queued_later, table.concat(held, ' ', 2)) end
end

-- Call before the next occurrence is replaced or removed. The client has applied the catch-up policy, but an occurrence
-- may have become due since.
local function hold_if_due(key, at)
  local next_at = redis.call('HGET', key, SCHEDULE.next_at)
  if not next_at or tonumber(next_at) > at then return end
  local held = held_of(key)
  held[#held + 1] = next_at
  set_held(key, held)
end

-- Records when a manager should next check the schedule. `queued` defers the check of a queued occurrence, which is
-- otherwise due immediately.
local function schedule_check(name, queued)
  local schedule = HMGET(KEY.schedule(name), SCHEDULE.paused, SCHEDULE.next_at, SCHEDULE.queued_at)
  local at = math.huge
  if schedule.paused ~= '1' then
    if schedule.next_at then at = tonumber(schedule.next_at) end
    if schedule.queued_at then at = math.min(at, queued or tonumber(schedule.queued_at)) end
  end
  redis.call('ZADD', KEY.schedules, at == math.huge and '+inf' or string.format('%.0f', at), name)
end

local function is_unfinished(id)
  local state = redis.call('HGET', KEY.task(id), TASK.state)
  return state and state ~= 'completed' and state ~= 'dead' and state ~= 'cancelled'
end

local MAX_EARLIER_TASKS = 100

-- Adds a task to those whose trees the next occurrence must not overlap. A full list drops its oldest finished task, or
-- else its oldest.
local function track_task(key, id)
  local ids = {}
  for known in string.gmatch(redis.call('HGET', key, SCHEDULE.earlier_tasks) or '', '%S+') do
    if known ~= id then ids[#ids + 1] = known end
  end
  if #ids >= MAX_EARLIER_TASKS then
    local dropped = 1
    while ids[dropped] and is_unfinished(ids[dropped]) do
      dropped = dropped + 1
    end
    table.remove(ids, ids[dropped] and dropped or 1)
  end
  ids[#ids + 1] = id
  redis.call('HSET', key, SCHEDULE.earlier_tasks, table.concat(ids, ' '))
end
