#!lua flags=allow-oom
-- Adds an act that changes only the dead letter of a task to the history of that task.
--
-- The arguments of each call (calls.lua): id, JSON of the act
-- Its reply: "added" | "unknown"

-- @include prelude
-- @include calls

return each_call(function(given)
  local id, act = unpack(given)
  if redis.call('EXISTS', KEY.task(id)) == 0 then return 'unknown' end
  add_act(id, act)
  return 'added'
end)
