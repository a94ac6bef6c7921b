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
-- Reply: {tasks that are now ready}, {tasks that ended}, 1 if work remains | 0, {{id, capability} of withheld tasks}

-- @include core/queue/task/prelude
-- @lazy core/queue/waits/suspended
-- @include core/queue/graph/finish-task
-- @include end-attempt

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

-- An attempt is lost, together with the tasks `ids`. `lost`: how many the task has now lost. `is_last`: it dies of that.
-- -> a sentence for its error
-- @hook lost(id, task, ids, lost, is_last) return ''

local ready, ended, parents, withheld = {}, {}, {}, {}
-- Sorted for determinism: if a dependent waits for several of these tasks, the first one decides how it ends.
local ids, has_more = (lease_ms and pop_unlisted or pop_any)()
table.sort(ids)
for _, id in ipairs(ids) do
  local key = KEY.task(id)
  local task = read_task(id)
  if task.state == 'running' and task.holder == holder then
    local lost = (tonumber(task.lost_attempts) or 0) + 1
    local is_last = lost > tonumber(max_lost)
    local advice = policies.lost(id, task, ids, lost, is_last)
    task.lost_attempts = lost
    redis.call('HSET', key, TASK.lost_attempts, lost)
    add_attempt(id, task, '{"code":"AGENT_LOST","message":"Its agent vanished while running it."}')
    if is_last then
      local fact = lost .. ' agents vanished while running it, the last was ' .. holder .. '.'
      local err = '{"code":"AGENTS_LOST","message":"' .. fact .. advice .. '"}'
      end_task(id, 'dead', 'agents_lost', nil, err, parents)
      ended[#ended + 1] = { id, task.capability, 'dead', 'agents_lost' }
    else
      end_attempt({ id = id, verdict = 'lose' }, task, true)
      make_ready(id, ready)
      if redis.call('HEXISTS', key, TASK.withheld_by) == 1 then withheld[#withheld + 1] = { id, task.capability } end
    end
  end
end
local more, budget = release_dependents(parents, BUDGET, ready, ended)
policies.admit(budget, ready)
resume_waiters(ready)
if has_more then more = 1 end
flush_notices()
return { ready, ended, more, withheld }
