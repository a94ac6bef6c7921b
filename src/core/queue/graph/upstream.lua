-- A task that continues after a failed dependency starts only when everything above that dependency has ended: a task
-- fails with its first failed dependency, while the others may still run. A lazy module.
-- A workflow without a result has ended once its compensation has, and a task that an operator has skipped or completed
-- once its tree has stopped. Compensation itself waits for neither.
--
-- An operator may cancel a dependency to get past an approval, so above such a task, blocked tasks do not count.

-- @include core/queue/task/common

-- The tasks that this call has found to be ended, together with everything above them.
local is_settled = {}

-- Searches the last dependencies first, which tend to end last.
-- -> the key of an unfinished ancestor, and whether it has only to stop | nil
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
        local above = HMGET(KEY.task(above_id), TASK.state, TASK.finished_at, TASK.started_at, TASK.reason, TASK.undo)
        -- A replayed ancestor may be blocked behind this task in its order key.
        local is_skipped = above.state == 'blocked' and (task.order_key or is_waived[below])
        if above.state and not above.finished_at and not is_skipped then return key end
        local is_stopping = is_still_stopping(above_id, above.reason)
        local undo = above.finished_at and above.state ~= 'completed' and above.undo
        if is_stopping or undo and not is_final(redis.call('HGET', KEY.task(join(run, undo)), TASK.state)) then
          if not has_undo_key(id) then return is_stopping and key or undo, is_stopping end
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
  local key, is_stopping = find_unfinished(id, task)
  if not key then
    if not is_early then redis.call('HDEL', KEY.task(id), TASK.continues) end
    return false
  end
  local run, own_key = split(id)
  store_waiting(id, 'blocked')
  redis.call('SADD', KEY.open(id), is_stopping and '#replaced' or key)
  if is_stopping then
    redis.call('RPUSH', KEY.successors(join(run, key)), id)
  else
    redis.call('RPUSH', KEY.dependents(join(run, key)), encode_edge('c', own_key))
  end
  return true
end
