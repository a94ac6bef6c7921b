-- Reads the approvals that a task's handler is waiting for.

-- @include core/queue/task/common

local function stored_requests(id) return cjson.decode(redis.call('HGET', KEY.once(id), '#requested') or '[]') end

local function is_asking(approval) return (tonumber(approval) or 0) > 0 end

local function is_answerable(id, request)
  local effects, key, expires_at = KEY.once(id), unpack(request)
  return (expires_at == 0 or now < expires_at)
    and redis.call('HEXISTS', effects, encode_target('approval', key)) == 0
    and redis.call('HEXISTS', effects, '#refusal:' .. key) == 0
end

-- `state` and `approval` are the task's fields TASK.state and TASK.approval.
-- -> the keys that can be answered now, sorted
local function open_approvals(id, state, approval)
  if not state or state == 'blocked' or state == 'completed' or state == 'dead' or state == 'cancelled' then
    return {}
  end
  local is_open_key = {}
  -- A task that was suspended in format 1 has no other record of its request.
  if state == 'suspended' then
    for _, target in ipairs(redis.call('SMEMBERS', KEY.open(id))) do
      local key = target_named('approval', target)
      if key then is_open_key[key] = true end
    end
  end
  -- A task stops asking when its requests expire, but stays suspended for them until a manager resumes it.
  for _, request in ipairs((is_asking(approval) or next(is_open_key)) and stored_requests(id) or {}) do
    local key = request[1]
    is_open_key[key] = (is_asking(approval) or is_open_key[key]) and is_answerable(id, request)
  end
  local keys = {}
  for key, is_open_now in pairs(is_open_key) do
    if is_open_now then keys[#keys + 1] = key end
  end
  table.sort(keys)
  return keys
end
