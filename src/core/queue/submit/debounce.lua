-- Merges a debounced submission into the task that holds its key. A lazy module for accept.lua.

-- @include core/queue/task/common

-- The index of the last byte before the parameters. The fields before them contain no text chosen by users.
local function before_parameters(body) return select(2, string.find(body, '"parameters":', 1, true)) end

-- The granted destination of a request, or its reply queue without the suffix: see replies/request.ts.
local function requester_of(request)
  return request and (string.match(request, '^{"queue":".-","granted"') or string.match(request, '^{"queue":"([^":]*)'))
end

-- `reply`: the submission's request for a reply | nil
-- `debounce`: '<delay in ms> <maximum wait in ms | 0> <bytes of `body` after its parameters>'
-- -> false: the holder cannot run this input, so nothing was changed
return function(holder, body, debounce, reply)
  local key, body_key = KEY.task(holder), KEY.body(holder)
  local task = HMGET(
    key,
    TASK.state,
    TASK.ready_at,
    TASK.deaths,
    TASK.submitted_at,
    TASK.body_tail,
    TASK.deadline_at,
    TASK.order_key,
    TASK.merged,
    TASK.start_by,
    TASK.expiration,
    TASK.reply
  )
  local waits = task.state == 'scheduled' or task.state == 'blocked' or task.state == 'limited'
  -- Once a task has been ready, a message with its input may have been published.
  if not waits or task.ready_at or task.deaths or not task.body_tail then return false end
  -- The input must not overtake a task that was submitted before it.
  if task.order_key and not lazy.order.is_last(holder, task.order_key) then return false end
  local delay, max_wait, tail = string.match(debounce, '^(%d+) (%d+) (%d+)$')
  -- A limited task has finished its delay, and keeps its position at the limit.
  local starts = task.state == 'limited' and now or now + delay
  if max_wait ~= '0' then starts = math.min(starts, task.submitted_at + max_wait) end
  if task.deadline_at and tonumber(task.deadline_at) <= math.max(starts, now) then return false end
  -- An expiration counts from the end of the delay, but that of a published message cannot be postponed.
  if task.start_by and tonumber(task.start_by) <= (task.expiration and now or math.max(starts, now)) then
    return false
  end
  local stored = redis.call('GET', body_key)
  redis.call(
    'SET',
    body_key,
    string.sub(stored, 1, before_parameters(stored))
      .. string.sub(body, before_parameters(body) + 1, #body - tail)
      .. string.sub(stored, #stored - task.body_tail + 1)
  )
  redis.call('HSET', key, TASK.merged, math.max(0, tonumber(task.merged) or 0) + 1)
  -- The result of this input must not reach another login.
  if task.reply and requester_of(task.reply) ~= requester_of(reply) then redis.call('HDEL', key, TASK.reply) end
  if task.expiration then expire_at(holder, task, math.max(starts, now) + task.expiration) end
  if task.state == 'limited' then return true end
  redis.call('HSET', key, TASK.not_before, digits(starts))
  if task.state == 'scheduled' then redis.call('ZADD', KEY.timers, digits(starts), holder) end
  policies.changed(holder)
  return true
end
