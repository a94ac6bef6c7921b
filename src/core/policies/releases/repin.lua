-- Moves a task that is not running to another release.
--
-- ARGV[4..]: id, from: its release | '', to: a release | '' unpins it, attempt: its number of attempts | '' any
-- Reply: {"moved", {tasks that are now ready}} | {"running"} | {"changed"} | {"unknown"}

-- @include core/queue/task/prelude

local id, from, to, attempt = unpack(ARGV, 4, 7)
local key, task = KEY.task(id), read_task(id)
if not task.state or is_open(id) then return { 'unknown' } end
if task.state == 'running' then return { 'running' } end
if (task.release or '') ~= from or attempt ~= '' and (task.attempt or '0') ~= attempt then return { 'changed' } end

local function store_release()
  lazy.pins.set(id, task, to ~= '' and to or nil)
  task.rejected_by = nil
  redis.call('HDEL', key, TASK.rejected_by)
  if task.locks then lazy.task_locks.change_class(id, task) end
end

local ready = {}
if task.state == 'limited' and task.limit then
  -- Its line at the limit is named after its release.
  local waited_at = task.waits_at
  lazy.limits.stop_waiting(id, task)
  task = read_task(id)
  store_release()
  if lazy.limits.wait_again(id, task, waited_at) then place_ready(id, task, ready) end
else
  store_release()
  if task.state == 'ready' and string.find(task.withheld_by or '', '/', 1, true) then
    -- It has waited for a breaker of the release that it leaves.
    redis.call('ZREM', KEY.ready(task.priority), id)
    make_ready(id, ready, task)
  elseif task.state == 'ready' and not task.withheld_by then
    place_ready(id, task, ready)
  end
end
lazy.backlog.update(id)
policies.admit(BUDGET, ready)
flush_notices()
return { 'moved', ready }
