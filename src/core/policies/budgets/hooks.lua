-- Attaches budgets to the task scripts. Spending is checked later, between the claim and the handler (gate.ts).

-- @include descendants
-- @include forget-budget

function hooks.descendants(root, count, max)
  if not count_descendants(root, count, max) then return false end
end

function hooks.run_changed(id, state, first)
  if state == 'deleted' then forget_budget(id) end
  if state == 'open' then
    -- The budget of a run is that of its first task, unless that has inherited it.
    local task = HMGET(KEY.task(first), TASK.budgeted, TASK.parent)
    if task.budgeted and not task.parent then redis.call('HSET', KEY.run(id), RUN.budgeted, 1) end
  end
end

-- A task waits for a larger budget as the target '#budget:<root>:<round>'.
function hooks.is_over(kind, name)
  if kind == 'budget' then
    local root, round = string.match(name, '^(.+):(%d+)$')
    return not root or (tonumber(redis.call('HGET', KEY.budget(root), 'round')) or 0) > tonumber(round)
  end
end

function hooks.suspended(id, targets, asks)
  -- Longer than the interval at which the task that asks for a larger budget suspends again.
  local WAITERS_MS = 2 * 24 * 3600 * 1000
  for _, target in ipairs(targets) do
    if decode_target(target) == 'budget' then
      redis.call('HSET', KEY.task(id), TASK.awaits_budget, 1)
      -- The round of a budget never ends if its tree is cancelled.
      redis.call('PEXPIRE', KEY.waiters(target), WAITERS_MS)
    end
  end
  -- The task that asks for a larger budget resumes to update its question, which no rate may delay.
  if asks then redis.call('HDEL', KEY.task(id), TASK.awaits_budget) end
end

function hooks.leaving(id, task, state)
  if state == 'suspended' and task.awaits_budget then redis.call('HDEL', KEY.task(id), TASK.awaits_budget) end
end
