-- Moves a waiting task to another class. It keeps its age.
--
-- A message cannot be taken out of RabbitMQ. A task that has one gets another, and claim.lua drops the old one.
--
-- ARGV[4..]: id, class, JSON of the act for its history
-- Reply:
--   {"set", previous class, capability, {tasks that are now ready}}
--   {"run", previous class of the run | ''}: the id is that of a run, and tasks that are added to it get the class
--   {"refused", state}: it is running or has ended. For a run: 'completed_run' | 'replaced_run'
--   {"unknown"}

-- @include core/queue/task/prelude
-- @include core/queue/task/class

local id, class, act = unpack(ARGV, 4, 6)
local key, task = KEY.task(id), read_task(id)
if not task.state then
  local run = HMGET(KEY.run(id), RUN.state, RUN.priority, RUN.replaced_by)
  if not run.state or run.state == 'open' then return { 'unknown' } end
  if run.replaced_by then return { 'refused', 'replaced_run' } end
  if run.state == 'completed' then return { 'refused', 'completed_run' } end
  redis.call('HSET', KEY.run(id), RUN.priority, class)
  return { 'run', run.priority or '' }
end
if is_open(id) then return { 'unknown' } end
local state, previous = task.state, task.priority
-- A task that a replay or skip can reopen follows the priority of its run.
local is_of_run = redis.call('HGET', KEY.run((split(id))), RUN.priority) == class
if state == 'running' and is_of_run then redis.call('HSET', key, TASK.replay_priority, class) end
local follows_run = is_of_run and can_reopen(state, task.reason)
if state == 'running' or is_final(state) and not follows_run then return { 'refused', state } end
if task.replay_priority then redis.call('HDEL', key, TASK.replay_priority) end
if class == previous then return { 'set', tonumber(previous), task.capability, {} } end
add_act(id, act, ',"from":"P' .. previous .. '"')

local function change_class()
  store_class(id, task, class)
  if task.locks then lazy.task_locks.change_class(id, task) end
end

local ready = {}
if state == 'ready' and task.withheld_by then
  redis.call('ZREM', KEY.ready(previous), id)
  change_class()
  lazy.gates.withhold(id, task, task.withheld_by)
elseif state == 'ready' then
  redis.call('ZREM', KEY.ready(previous), id)
  if not task.listed_in then redis.call('HINCRBY', KEY.leftovers, task.capability, 1) end
  change_class()
  -- A task that becomes less urgent must let the tasks that wait at its limits go first.
  if not task.limit or lazy.limits.invite_again(id, task, tonumber(class) > tonumber(previous)) then
    place_ready(id, task, ready)
  else
    if task.listed_in then unlist(id, task) end
    store_waiting(id, 'limited')
  end
elseif state == 'limited' and task.limit then
  local waited_at = task.waits_at
  lazy.limits.stop_waiting(id, task)
  task = read_task(id)
  change_class()
  if lazy.limits.wait_again(id, task, waited_at) then place_ready(id, task, ready) end
else
  change_class()
end
lazy.backlog.update(id)
policies.admit(BUDGET, ready)
flush_notices()
return { 'set', tonumber(previous), task.capability, ready }
