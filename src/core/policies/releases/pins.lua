-- Pins tasks to releases. A lazy module of the task scripts, used as lazy.pins.

-- @include core/queue/task/common
-- @include choice

-- `release`: nil unpins the task.
local function set(id, task, release)
  local key = KEY.task(id)
  if task.release then redis.call('SREM', KEY.pinned(task.release), id) end
  task.release = release
  if not release then return redis.call('HDEL', key, TASK.release) end
  redis.call('HSET', key, TASK.release, release)
  if not task.finished_at then redis.call('SADD', KEY.pinned(release), id) end
end

-- Pins a running task to the release of its agent. After a loss, an agent has no traits until it rejoins, so it names
-- its release in `declared`, and the lack of one undoes no valid pin. -> that release | false
local function to_holder(id, declared)
  local task = HMGET(KEY.task(id), TASK.holder, TASK.release, TASK.capability, TASK.assigned_to)
  local release = declared or lazy.routes.traits_of(task.holder).release or valid_pin(id, task) or false
  if release ~= task.release then set(id, task, release) end
  return release
end

-- Pins a new task to the release of its parent. A task that is recovered has its release already.
local function inherit(id, task)
  if task.release then return set(id, task, task.release) end
  if not task.parent or task.detached or task.assigned_to then return end
  local parent = HMGET(KEY.task(task.parent), TASK.release, TASK.capability, TASK.submitted_at)
  if parent.release and extends_to(task, parent.release, parent.capability, parent.submitted_at) then
    set(id, task, parent.release)
  end
end

-- For a run that waits for its release, so that limits, counts and explanations see what its task needs.
local function to_run(id, task)
  local release = release_of_run(id, task)
  if release then set(id, task, release) end
end

-- Call it when an attempt ends but its task does not. A workflow has begun on its agent's current version, unless the
-- agent has said otherwise.
local function keep_version(id, task)
  local versions = lazy.routes.traits_of(task.holder).versions
  local _, at = string.find(versions, ',' .. task.capability .. '=', 1, true)
  if not at then return end
  task.version = string.match(versions, '^[^,]+', at + 1)
  redis.call('HSET', KEY.task(id), TASK.version, task.version)
end

local function reopened(id)
  redis.call('HDEL', KEY.task(id), TASK.rejected_by)
  local pin = HMGET(KEY.task(id), TASK.release, TASK.capability)
  if not pin.release then return end
  -- An unused release may have been removed since.
  if not lazy.routes.has_offered(pin.release, pin.capability) then return set(id, pin, nil) end
  redis.call('SADD', KEY.pinned(pin.release), id)
end

return {
  needs_of = needs_of,
  release_for = release_for,
  started = started,
  run_ended = run_ended,
  to_run = to_run,
  set = set,
  to_holder = to_holder,
  inherit = inherit,
  keep_version = keep_version,
  ended = function(id, release) redis.call('SREM', KEY.pinned(release), id) end,
  reopened = reopened,
}
