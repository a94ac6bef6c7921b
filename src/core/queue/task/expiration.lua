-- A task with an expiration never starts after TASK.start_by. Part of common.lua.
--
-- The time begins when its dependencies have ended and its delay is over. Every other wait counts: for an approval, an
-- order key, replaced work, a limit or an agent. The expiration ends when its handler first starts, and with a replay.

-- A move counts as a death (control/move.lua).
local function was_replayed(task)
  return task.deaths and tonumber(task.deaths) > select(2, string.gsub(task.moved_from or '', '%S+', ''))
end

local function can_expire(task)
  return task.start_by and (task.attempt or '0') == (task.unstarted or '0') and not was_replayed(task)
end

local function expire_at(id, task, at)
  task.start_by = digits(at)
  redis.call('HSET', KEY.task(id), TASK.start_by, task.start_by)
  redis.call('ZADD', KEY.expiring, task.start_by, id)
end

-- By capability: the default that its agents declare | false. Read once per call.
local default_expirations = {}

-- Begins the expiration of a task, if it has one that has not begun. `since`: ms from when it has needed no other task.
local function begin_expiration(id, task, since)
  if task.start_by or task.attempt or task.defaults then return end
  local capability = task.capability
  if not task.expiration and default_expirations[capability] == nil then
    default_expirations[capability] = redis.call('HGET', KEY.expirations, capability)
  end
  local ms = task.expiration or default_expirations[capability]
  -- Compensation has the capability of its workflow, but is never stale.
  if not ms or lazy.was_replayed(task) or has_undo_key(id) then return end
  task.expiration = ms
  redis.call('HSET', KEY.task(id), TASK.expiration, ms)
  lazy.expire_at(id, task, math.max(tonumber(since), tonumber(task.not_before) or 0) + ms)
end

-- For a task of a run that also waits for an approval or its order key. It may add a wait for an ancestor.
local function begin_expiration_if_free(id)
  local open = KEY.open(id)
  if redis.call('SCARD', open) > 2 then return end
  for _, wait in ipairs(redis.call('SMEMBERS', open)) do
    if wait ~= '#approval' and wait ~= '#order' then return end
  end
  local task = read_task(id)
  if task.continues then
    local has_expiration = task.expiration or redis.call('HEXISTS', KEY.expirations, task.capability) == 1
    if not has_expiration or lazy.upstream(id, task, true) then return end
  end
  begin_expiration(id, task, now)
end
