-- Grants the next attempt of a ready task to an agent. Included after common.lua.

-- Starts the attempt. The caller must add the task to the holder's set and remove it from the ready index.
-- `task`: the result of read_task; its token is updated.
-- -> '<attempt> <token> <failed attempts> <max attempts> <ms spent ready> <deadline | 0>', then ' 1' if it has chunks,
--   then its mark if it is untrusted. Parsed by `grant` in replies.ts.
--   A string costs Redis and its client less than a list.
local function begin_attempt(id, holder, task)
  local key = key_of('task', id)
  -- Time-based, so that tokens increase even if Redis lost its last second of writes.
  local token = math.max((tonumber(task.token) or 0) + 1, now_us)
  if task.locks then token = task_locks().hold(id, task.locks, holder, token) end
  local attempt = digits((tonumber(task.attempt) or 0) + 1)
  task.token = digits(token)
  if task.state == 'ready' then
    redis.call('HSET', key, TASK.state, 'running', TASK.attempt, attempt, TASK.token, task.token, TASK.holder, holder,
      TASK.started_at, NOW)
  else
    redis.call('HSET', key, TASK.state, 'running', TASK.attempt, attempt, TASK.token, task.token, TASK.holder, holder,
      TASK.started_at, NOW, TASK.ready_at, NOW)
  end
  if task.reserved_agent then
    redis.call('SREM', PREFIX .. ':reserved:' .. task.reserved_agent, id)
    redis.call('HDEL', key, TASK.reserved_agent)
  end
  if task.unique and string.sub(task.unique, 1, 1) == 's' then release_unique(id, task.unique) end
  if task.timeout then
    local ends = now + tonumber(task.timeout)
    if task.deadline_at and tonumber(task.deadline_at) < ends then ends = tonumber(task.deadline_at) end
    redis.call('ZADD', PREFIX .. ':deadlines', ends, id)
  end
  return attempt .. ' ' .. task.token .. ' ' .. (task.failed_attempts or '0') .. ' ' .. (task.max_attempts or '1') .. ' '
    .. digits(now - (tonumber(task.ready_at) or now)) .. ' ' .. (task.deadline_at or '0') .. (task.emitted and ' 1' or '')
    .. (task.untrusted or '')
end

-- Like begin_attempt, but also updates both indexes.
local function grant(id, holder, task)
  -- First, so that nothing has changed if the caller's Redis user may not write this set.
  redis.call('SADD', PREFIX .. ':held:' .. holder, id)
  local granted = begin_attempt(id, holder, task)
  redis.call('ZREM', ready_key(task.priority), id)
  return granted
end
