#!lua flags=allow-oom
-- Adds an act to the history of a task whose record the act does not change, such as an edit or a pause.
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
