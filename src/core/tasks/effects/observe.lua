#!lua flags=allow-oom
-- Atomically reads the time, the identity of a task and some of its stored answers. With a token, it also subscribes
-- the attempt to wake.lua, and can replace the approvals that its handler requests.
--
-- The arguments of each call (calls.lua):
--   id
--   token | ''
--   requested: JSON list of [key, ms when it expires | 0] | '': unchanged
--     | changes to that list: {"added": such a list, "withdrawn": [keys]}
--   pins: 1 if the task stays on the release of its agent from now on | 0
--   declared: the release of that agent | '': it has none, or only the registry knows it
--   the ids of other tasks to read, separated by spaces
--   the number of keys to read, then these keys
--   with `requested`: pairs of a key and its JSON ('' deletes it), for the question, risk and schema of each approval
-- Its reply: {"unknown"} | {"stale"}
--   | {"seen", now, state, capability, attempt, submitted_at, 1 if it was woken | 0, {values | ''}, lost_attempts,
--     the release that `pins` has pinned it to | '', its holder if its code is in memory and cannot resume yet | '',
--     {per other task: {submitted_at} if it is unfinished | {submitted_at, finished_at, outcome} if it has completed | 0}}

-- @include core/queue/task/prelude
-- @include core/queue/task/calls

-- -> the list of requested approvals after these changes
local function changed_list(effects, changes)
  local is_replaced, list = {}, {}
  for _, key in ipairs(changes.withdrawn) do
    is_replaced[key] = true
  end
  for _, request in ipairs(changes.added) do
    is_replaced[request[1]] = true
  end
  for _, request in ipairs(cjson.decode(redis.call('HGET', effects, '#requested') or '[]')) do
    if not is_replaced[request[1]] then list[#list + 1] = request end
  end
  for _, request in ipairs(changes.added) do
    list[#list + 1] = request
  end
  return #list > 0 and cjson.encode(list) or '[]'
end

local function read_awaited(id)
  local task = HMGET(KEY.task(id), TASK.state, TASK.submitted_at, TASK.finished_at)
  local outcome = task.state == 'completed' and redis.call('GET', KEY.outcome(id))
  if outcome then return { task.submitted_at, task.finished_at, outcome } end
  return task.state and not task.finished_at and { task.submitted_at } or 0
end

return each_call(function(given)
  local id, token, requested, is_pinning, declared, others, count = unpack(given, 1, 7)
  local key, effects = KEY.task(id), KEY.once(id)
  local task = HMGET(
    key,
    TASK.state,
    TASK.token,
    TASK.capability,
    TASK.attempt,
    TASK.submitted_at,
    TASK.wake,
    TASK.approval,
    TASK.lost_attempts,
    TASK.cached,
    TASK.resident,
    TASK.recalled,
    TASK.holder
  )
  if not task.state or is_open(id) then return { 'unknown' } end
  local release
  if token ~= '' then
    if not accepts_token(task, token) then return { 'stale' } end
    if task.wake ~= token then redis.call('HSET', key, TASK.wake, token) end
    declared = declared ~= '' and declared
    if is_pinning == '1' and (declared or has_releases()) then release = lazy.pins.to_holder(id, declared) end
  end
  local last_key = 7 + tonumber(count)
  if string.sub(requested, 1, 1) == '{' then requested = lazy.changed_list(effects, cjson.decode(requested)) end
  if token ~= '' and requested == '[]' then
    redis.call('HDEL', effects, '#requested')
    lazy.stop_asking(id, task.approval)
  elseif token ~= '' and requested ~= '' then
    for i = last_key + 1, #given, 2 do
      if string.sub(given[i], 1, 10) == '#question:' then lazy.note_question(id, given[i] .. given[i + 1]) end
      if given[i + 1] == '' then
        redis.call('HDEL', effects, given[i])
      else
        redis.call('HSET', effects, given[i], given[i + 1])
      end
    end
    if redis.call('HGET', effects, '#requested') ~= requested or (tonumber(task.approval) or 0) == 0 then
      redis.call('HSET', effects, '#requested', requested)
      lazy.ask_for_approval(id, now)
    end
  end
  local values = {}
  for i = 8, last_key do
    values[#values + 1] = redis.call('HGET', effects, given[i]) or ''
  end
  local tasks = {}
  for other in string.gmatch(others, '%S+') do
    tasks[#tasks + 1] = read_awaited(other)
  end
  return {
    'seen',
    NOW,
    task.state,
    task.capability,
    tonumber(task.attempt) or 0,
    task.submitted_at,
    task.wake == 'due' and 1 or 0,
    values,
    tonumber(task.lost_attempts) or 0,
    release or '',
    task.state == 'suspended' and (task.cached or task.resident) and not task.recalled and task.holder or '',
    tasks,
  }
end)
