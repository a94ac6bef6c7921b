-- A task that continues after a failed dependency starts only when everything above that dependency has ended: a task
-- fails with its first failed dependency, while the others may still run. A lazy module.
-- The compensation of a workflow that an operator has skipped or completed counts as a part of that workflow.
--
-- An operator may cancel a dependency to get past an approval, so above such a task, blocked tasks do not count.

-- @include core/queue/task/common

-- The tasks that this call has found to be ended, together with everything above them.
local is_settled = {}

-- Searches the last dependencies first, which tend to end last. -> the key of an unfinished ancestor | nil
local function find_unfinished(id, task)
  local run, pending, seen, is_waived, has_skipped = split(id), { id }, {}, {}, false
  while #pending > 0 do
    local below = table.remove(pending)
    local after = redis.call('LRANGE', KEY.after(below), 0, -1)
    for n = #after, 1, -1 do
      local _, key = decode_edge(after[n])
      local above_id = join(run, key)
      if not seen[above_id] and not is_settled[above_id] then
        seen[above_id] = true
        local above = HMGET(KEY.task(above_id), TASK.state, TASK.finished_at, TASK.started_at, TASK.reason)
        -- A replayed ancestor may be blocked behind this task in its order key.
        local is_skipped = above.state == 'blocked' and (task.order_key or is_waived[below])
        if above.state and not above.finished_at and not is_skipped then return key end
        local undo = awaited_undo(above_id, above.reason)
        if undo and not is_final(redis.call('HGET', KEY.task(join(run, undo)), TASK.state)) then
          if not has_undo_key(id) then return undo end
          is_skipped = true
        end
        has_skipped = has_skipped or is_skipped
        is_waived[above_id] = is_waived[below] or above.reason == 'cancelled_by_request'
        if not above.started_at then pending[#pending + 1] = above_id end
      end
    end
  end
  for settled in pairs(has_skipped and {} or seen) do
    is_settled[settled] = true
  end
end

-- Makes the task wait for one unfinished ancestor, after which it is checked again. `is_early`: it has other waits,
-- and is checked again after those too. -> whether it waits
return function(id, task, is_early)
  local key = find_unfinished(id, task)
  if not key then
    if not is_early then redis.call('HDEL', KEY.task(id), TASK.continues) end
    return false
  end
  local run, own_key = split(id)
  store_waiting(id, 'blocked')
  redis.call('SADD', KEY.open(id), key)
  redis.call('RPUSH', KEY.dependents(join(run, key)), encode_edge('c', own_key))
  return true
end
