#!lua flags=allow-oom
-- Reclaims the tasks of a lost instance and makes them ready, without counting a failed attempt. A task that has lost
-- too many agents is dead.
--
-- ARGV[4..]:
--   holder: the instance
--   max_lost: the maximum number of agents that a task may lose
--   the maximum number of tasks to reclaim in this call
--   only_ended: 1: do nothing if the instance's lease is valid | 0
--   for a heartbeat: lease_ms, and the tasks that it lists. Only attempts that none has listed for that long are lost
-- Reply: {tasks that are now ready}, {tasks that ended}, 1 if work remains | 0, {{id, capability} of withheld suspects}

-- @include prelude
-- @lazy suspended
-- @include finish-task

local holder, max_lost, max, only_ended, lease_ms = unpack(ARGV, 4, 8)
-- The instance may have renewed its lease since the caller checked, and may still be running its tasks.
if only_ended == '1' then
  local lease = tonumber(redis.call('ZSCORE', KEY.instances, holder) or 0)
  if lease > now then return { {}, {}, 0, {} } end
end
local held = KEY.held(holder)

-- Renews the listed attempts. -> up to `max` lost ones, which leave `held`; and whether there are more
local function pop_unlisted()
  local listed, lost = {}, {}
  for i = 9, #ARGV do
    local listed_id = ARGV[i]
    listed[listed_id] = true
  end
  for _, id in ipairs(redis.call('SMEMBERS', held)) do
    local task = HMGET(KEY.task(id), TASK.started_at, TASK.renewed_at)
    if listed[id] and task.started_at then
      redis.call('HSET', KEY.task(id), TASK.renewed_at, NOW)
    elseif now >= math.max(tonumber(task.started_at) or 0, tonumber(task.renewed_at) or 0) + tonumber(lease_ms) then
      if #lost == tonumber(max) then return lost, true end
      redis.call('SREM', held, id)
      lost[#lost + 1] = id
    end
  end
  return lost, false
end

local function pop_any() return redis.call('SPOP', held, max), redis.call('SCARD', held) > 0 end

local function lost_too_often(lost, lost_alone)
  local fact = lost .. ' agents vanished while running it, the last was ' .. holder .. '.'
  if lost_alone == 0 then return fact end
  return fact
    .. ' In '
    .. lost_alone
    .. ' of these attempts it was the only suspect on its agent, so it probably causes '
    .. 'the crashes. Check the log and the memory limit of that agent, and fix the handler or the input before a replay.'
end

local ready, ended, parents, withheld = {}, {}, {}, {}
-- Sorted for determinism: if a dependent waits for several of these tasks, the first one decides how it ends.
local ids, has_more = (lease_ms and pop_unlisted or pop_any)()
table.sort(ids)
local blamed = lazy.suspects.among(ids)
for _, id in ipairs(ids) do
  local key = KEY.task(id)
  local task = read_task(id)
  if task.state == 'running' and task.holder == holder then
    local lost = redis.call('HINCRBY', key, TASK.lost_attempts, 1)
    if not is_suspect(task) then lazy.suspects.record_company(id, task, blamed) end
    task.lost_attempts = lost
    lazy.suspects.record_loss(id, task)
    add_to_history(
      id,
      task.attempt,
      holder,
      task.started_at,
      '{"code":"AGENT_LOST","message":"Its agent vanished while running it."}'
    )
    if lost > tonumber(max_lost) then
      local err = '{"code":"AGENTS_LOST","message":"' .. lost_too_often(lost, task.lost_alone or 0) .. '"}'
      lazy.suspects.forgive_company(id, task)
      end_task(id, 'dead', 'agents_lost', nil, err, parents)
      ended[#ended + 1] = { id, task.capability, 'dead', 'agents_lost' }
    else
      if not task.version then lazy.pins.keep_version(id, task) end
      drop_timeout(id, task.timeout, task.deadline_at)
      if task.locks or task.owns_tickets then lazy.task_locks.end_attempt(id, task) end
      if task.limit then redis.call('HSET', key, TASK.rescued_at, NOW) end
      if lazy.suspects.put_back(id, task) then
        withheld[#withheld + 1] = { id, task.capability }
      else
        make_ready(id, ready)
      end
    end
  end
end
local more, budget = release_dependents(parents, BUDGET, ready, ended)
admit_freed(budget, ready)
resume_waiters(ready)
if has_more then more = 1 end
flush_notices()
return { ready, ended, more, withheld }
