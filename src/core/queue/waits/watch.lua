-- Returns the outcome of a task or run. If it is unfinished, the instance is notified when it finishes.
--
-- The arguments of each call (calls.lua): id, the watching instance
-- Its reply: {"final", outcome JSON} | {"run", status} | {"pending"} | {"unknown"}

-- @include core/queue/task/prelude
-- @include core/queue/task/calls

return each_call(function(given)
  local id, instance = unpack(given, 1, 2)
  if redis.call('EXISTS', KEY.task(id)) == 1 then
    local outcome = redis.call('GET', KEY.outcome(id))
    if outcome then return { 'final', outcome } end
    if MAY_WRITE then redis.call('HSET', KEY.task(id), TASK.watched, 1) end
  else
    local state = redis.call('HGET', KEY.run(id), RUN.state)
    if not state then return { 'unknown' } end
    if state == 'completed' or state == 'failed' then return { 'run', state } end
    if MAY_WRITE then redis.call('HSET', KEY.run(id), RUN.watched, 1) end
  end
  -- While Redis rejects writes, no watcher is registered, and the client polls instead.
  if MAY_WRITE then redis.call('SADD', KEY.watchers(id), instance) end
  return { 'pending' }
end)
