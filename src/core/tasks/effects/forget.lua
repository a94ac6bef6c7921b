#!lua flags=allow-oom
-- Deletes values that are stored with a task, and keeps the count of call records right (see once.lua).
--
-- The arguments of each call (calls.lua): id, then the keys
-- Its reply: 1

-- @include core/queue/task/prelude
-- @include core/queue/task/calls

return each_call(function(given)
  local CALL = '#call:'
  local results = KEY.once(given[1])
  for i = 2, #given do
    local was_call = redis.call('HDEL', results, given[i]) == 1 and string.sub(given[i], 1, #CALL) == CALL
    if was_call and redis.call('HINCRBY', results, CALL, -1) <= 0 then redis.call('HDEL', results, CALL) end
  end
  return 1
end)
