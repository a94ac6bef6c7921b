-- Reads or records the result of a step that must run once across all attempts. Called without a result before the
-- step, and with the result after it.
--
-- The arguments of each call (calls.lua):
--   id
--   token
--   step: key of the step
--   result: JSON | ''
--   the maximum number of steps per task
--   the maximum number of call records: steps whose key starts with '#call:'. The field '#call:' counts them
-- Its reply:
--   {"kept", result JSON}: the step has already run
--   {"none"}: the step must run
--   {"recorded"}
--   {"full"}: the task has too many steps
--   {"stale"}: the token is stale

-- @include core/queue/task/prelude
-- @include core/queue/task/calls

return each_call(function(given)
  local id, token, step, result, max, max_calls = unpack(given, 1, 6)
  local task = HMGET(KEY.task(id), TASK.state, TASK.token, TASK.resident)
  if not accepts_token(task, token) then return { 'stale' } end
  local results = KEY.once(id)
  local kept = redis.call('HGET', results, step)
  if kept then return { 'kept', kept } end
  -- Also checked before the step runs: if its result could not be recorded, the next attempt would repeat it.
  local CALL = '#call:'
  local is_call = string.sub(step, 1, #CALL) == CALL
  local calls = tonumber(redis.call('HGET', results, CALL)) or 0
  if is_call then
    if calls >= tonumber(max_calls) then return { 'full' } end
  elseif redis.call('HLEN', results) - calls - (calls > 0 and 1 or 0) >= tonumber(max) then
    return { 'full' }
  end
  if result == '' then return { 'none' } end
  if is_call then redis.call('HINCRBY', results, CALL, 1) end
  redis.call('HSET', results, step, result)
  if not is_call then redis.call('HSET', KEY.task(id), TASK.active_at, NOW) end
  return { 'recorded' }
end)
