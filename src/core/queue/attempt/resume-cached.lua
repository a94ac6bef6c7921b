#!lua flags=allow-oom
-- Resumes a cached task on its holder. The new attempt keeps the token, since the same code continues. If anything keeps
-- it from starting there now, the task resumes like any other.
--
-- ARGV[4..]:
--   id, token, holder
--   class: the priority that the code has seen | '': any
--   drops: 1 if the holder has dropped the code instead | 0
-- Reply: a grant | "held": an earlier call has resumed it | "gone", {tasks that are now ready}

-- @include core/queue/task/prelude
-- @lazy core/queue/waits/suspended
-- @include core/queue/graph/cancellation/cancel-gate
-- @include start

local id, token, holder, class, drops = unpack(ARGV, 4, 8)
local task, ready = read_task(id), {}
if not task.cached or task.token ~= token or task.holder ~= holder then return { 'gone', ready } end
if task.state ~= 'suspended' then return { task.state == 'running' and 'held' or 'gone', ready } end

local function start()
  local is_changed = class ~= '' and task.submitted_priority and task.priority ~= class
  lazy.suspended.stop_waiting(id, task)
  make_ready(id, ready, task)
  keeps_token[task] = true
  local is_only_ready_task = #ready == 1 and ready[1].id == id
  local grant
  if not is_changed and is_only_ready_task then grant = try_start(id, task, holder) end
  if grant then
    ready = {}
  else
    forget_targets(id, task)
  end
  return grant
end

local grant
if drops == '0' then
  grant = start()
else
  redis.call('HDEL', KEY.task(id), TASK.cached)
  if task.recalled then lazy.suspended.resume(id, ready) end
end
policies.admit(BUDGET, ready)
policies.flush()
flush_notices()
return { grant or 'gone', ready }
