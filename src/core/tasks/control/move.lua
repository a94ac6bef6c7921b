-- Moves a task that has never started to another capability, and removes its address.
--
-- Invariant: no message from before the move starts the task. The move advances TASK.deaths, with which the claims of
-- every version compare a message.
--
-- The arguments of each call (calls.lua): id, the body that the caller has judged, the new capability, the new body,
--   `states` and `seen` of as-selected.lua, and JSON of the act for its history
-- Its reply: {"done", {tasks that are now ready}} | {"changed"}; see BacklogAnswer

-- @include core/queue/task/prelude
-- @include core/queue/graph/cancellation/as-selected
-- @include core/queue/task/calls

local budget = BUDGET

local function move(given)
  local id, judged_body, capability, body, states, seen, act = unpack(given)
  local key, task = KEY.task(id), read_task(id)
  local state = task.state
  if not state or is_open(id) or task.finished_at or (tonumber(task.attempt) or 0) > 0 then return { 'changed' } end
  if not is_as_selected(task, states, seen) then return { 'changed' } end
  if redis.call('GET', KEY.body(id)) ~= judged_body then return { 'changed' } end
  if state == 'ready' and not task.listed_in or task.queued_for then
    redis.call('HINCRBY', KEY.leftovers, task.capability, 1)
  end

  -- Its positions at limits and locks are named after its capability, which may also declare limits.
  if state == 'ready' then redis.call('ZREM', KEY.ready(task.priority), id) end
  if task.listed_in then unlist(id, task) end
  if task.limit then lazy.limits.leave_limit(id, task.limit, state) end
  if task.locks then lazy.task_locks.leave_all(id, task) end
  if task.release then lazy.pins.set(id, task, nil) end

  add_act(id, act, ',"from":"' .. task.capability .. '"')
  local moved_from = (task.moved_from and task.moved_from .. ' ' or '') .. task.capability
  redis.call('HSET', key, TASK.capability, capability, TASK.moved_from, moved_from)
  redis.call('HINCRBY', key, TASK.deaths, 1)
  redis.call('HDEL', key, TASK.assigned_to, TASK.queued_for, TASK.rejected_by)
  redis.call('SET', KEY.body(id), body)
  task = read_task(id)
  if has_releases() then lazy.pins.inherit(id, task) end

  local ready = {}
  if state == 'ready' or state == 'limited' then
    make_ready(id, ready, task)
  else
    lazy.backlog.update(id)
  end
  budget = policies.admit(budget, ready)
  return { 'done', ready }
end

local replies = each_call(move)
flush_notices()
return replies
