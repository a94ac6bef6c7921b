-- Applies a batch of changes to workflows, each atomically. rules.ts does the same for the other stores.
--
-- ARGV[3..], per change: the number of values that follow, then
--   id
--   if_exists: "write" | "refuse" | '': the workflow must exist
--   type, has_task, hidden: for a new workflow. Without `hidden`, a hidden workflow becomes visible
--   expected owner | ''
--   token of the writing attempt | ''
--   batch number within this attempt | ''
--   fence: 1 makes the current attempt stale
--   expected version of the state | ''
--   once: a key that no earlier change may have had | ''
--   check_in: ms within which a manager checks the workflow | ''
--   max_entries, max_bytes of the history
--   state, status, paused: new values | '' for unchanged
--   unless_completed: 1 if the status must not be "completed"
--   number of field values, number of `once` keys to forget, and then those values and keys
--     each field: its name, and its value | '' to delete it
--   entries, each as JSON
-- Reply, per change: "written", the names and values of its fields as a JSON array
--   | "stale" | "changed" | "exists" | "unknown" | "full" | "foreign" | "repeated" | "completed"

-- @include base/redis/digits
-- @include common

-- Lua can pass at most 8,000 arguments in one call.
local MAX_PUSHED = 1000

-- One string is much cheaper to decode than an array of them.
local function written(key) return { 'written', cjson.encode(redis.call('HGETALL', key)) } end

-- `given`: the values of one change. -> its reply
local function write(given)
  local id, if_exists, type, has_task, hidden, owner, token, batch, fence, version = unpack(given, 1, 10)
  local once, check_in, max_entries, max_bytes, state, status, paused, unless_completed = unpack(given, 11, 18)
  local field_values, forgotten = unpack(given, 19, 20)
  local first_field = 21
  local first_forgotten = first_field + tonumber(field_values)
  local first = first_forgotten + tonumber(forgotten)
  local key = KEY.workflow(id)
  local workflow = HMGET(
    key,
    WORKFLOW.started_at,
    WORKFLOW.token,
    WORKFLOW.batch,
    WORKFLOW.version,
    WORKFLOW.entries,
    WORKFLOW.bytes,
    WORKFLOW.paused,
    WORKFLOW.owner,
    WORKFLOW.hidden,
    WORKFLOW.status,
    WORKFLOW.type
  )
  local is_new = not workflow.started_at
  if is_new and if_exists == '' then return { 'unknown' } end
  if not is_new and if_exists == 'refuse' then return { 'exists' } end
  if not is_new and owner ~= '' and owner ~= workflow.owner then return { 'foreign' } end
  local old_token, last_batch = tonumber(workflow.token or 0), tonumber(workflow.batch or 0)
  local new_token = tonumber(token) or old_token
  if new_token < old_token then return { 'stale' } end
  if new_token > old_token then last_batch = 0 end
  if batch ~= '' and tonumber(batch) < last_batch then return { 'stale' } end
  -- Checked before the version, since the first call may have changed the version and lost its response.
  if batch ~= '' and tonumber(batch) == last_batch then return written(key) end
  if once ~= '' and redis.call('SISMEMBER', KEY.workflowOnce(id), once) == 1 then return { 'repeated' } end
  if unless_completed == '1' and workflow.status == 'completed' then return { 'completed' } end
  if version ~= '' and tonumber(version) ~= tonumber(workflow.version or 0) then return { 'changed' } end

  local was_hidden = workflow.hidden or (is_new and hidden == '1')
  local count, bytes = #given - first + 1, 0
  for i = first, #given do
    bytes = bytes + #given[i]
  end
  if
    count > 0
    and (not was_hidden or token == '')
    and (
      tonumber(workflow.entries or 0) + count > tonumber(max_entries)
      or tonumber(workflow.bytes or 0) + bytes > tonumber(max_bytes)
    )
  then
    return { 'full' }
  end

  -- One command stores all fields. Of two values for a field, the later one counts.
  local fields = {}
  local function set(field, value)
    fields[#fields + 1] = field
    fields[#fields + 1] = value
  end
  local is_listed_now = if_exists ~= '' and hidden == '0' and (is_new or was_hidden)
  local is_named = is_new or is_listed_now
  if is_named then
    set(WORKFLOW.type, type)
    set(WORKFLOW.started_at, digits(now))
  end
  if is_new then
    if has_task == '1' then set(WORKFLOW.has_task, 1) end
    if owner ~= '' then set(WORKFLOW.owner, owner) end
    if was_hidden then set(WORKFLOW.hidden, 1) end
    redis.call('ZADD', KEY.workflowChecks, now + CHECK_MS, id)
  end
  if is_listed_now then
    if was_hidden then redis.call('HDEL', key, WORKFLOW.hidden) end
    redis.call('ZADD', KEY.workflows, 0, place_of(id, now))
  end
  if check_in ~= '' then redis.call('ZADD', KEY.workflowChecks, 'LT', now + tonumber(check_in), id) end
  for i = first_forgotten, first - 1 do
    redis.call('SREM', KEY.workflowOnce(id), given[i])
  end
  if once ~= '' then redis.call('SADD', KEY.workflowOnce(id), once) end
  if fence == '1' then
    new_token, batch, last_batch = new_token + 1, '', 0
  end
  set(WORKFLOW.updated_at, digits(now))
  set(WORKFLOW.token, digits(new_token))
  set(WORKFLOW.batch, batch ~= '' and batch or digits(last_batch))
  local deleted = {}
  for i = first_field, first_forgotten - 1, 2 do
    if given[i + 1] == '' then
      deleted[#deleted + 1] = given[i]
    else
      set(given[i], given[i + 1])
    end
  end
  if status ~= '' then set(WORKFLOW.status, status) end
  if is_listed_now or (status ~= '' and not was_hidden) then
    local present = status ~= '' and status or workflow.status
    if present == 'completed' or present == 'failed' then
      redis.call('HDEL', KEY.workflowsUnderway, id)
    else
      redis.call('HSET', KEY.workflowsUnderway, id, is_named and type or workflow.type)
    end
  end
  if state ~= '' then
    set(WORKFLOW.state, state)
    set(WORKFLOW.version, digits((workflow.version or 0) + 1))
  end
  if paused == '0' then deleted[#deleted + 1] = WORKFLOW.paused end
  if paused == '1' and not workflow.paused then
    set(WORKFLOW.paused, 1)
    redis.call('HINCRBY', key, WORKFLOW.pauses, 1)
  end
  if count > 0 then
    local at = digits(now) .. ' '
    for from = first, #given, MAX_PUSHED do
      local texts = {}
      for i = from, math.min(#given, from + MAX_PUSHED - 1) do
        texts[#texts + 1] = at .. given[i]
      end
      redis.call('RPUSH', KEY.workflowLog(id), unpack(texts))
    end
    set(WORKFLOW.entries, digits((workflow.entries or 0) + count))
    set(WORKFLOW.bytes, digits((workflow.bytes or 0) + bytes))
  end
  redis.call('HSET', key, unpack(fields))
  if #deleted > 0 then redis.call('HDEL', key, unpack(deleted)) end
  return written(key)
end

local answers = {}
local i = 3
while ARGV[i] do
  local given = {}
  local count = tonumber(ARGV[i])
  for j = 1, count do
    local value = ARGV[i + j]
    given[j] = value
  end
  answers[#answers + 1] = write(given)
  i = i + #given + 1
end
return answers
