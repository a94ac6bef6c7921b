-- Returns the outcome of a task or run. If it is unfinished, the instance is notified when it finishes.
--
-- The arguments of each call (calls.lua): id, the watching instance
-- Its reply: {"final", outcome JSON} | {"run", status} | {"pending"} | {"unknown"}

-- @include prelude
-- @include calls

return each_call(function(given)
  local id, instance = unpack(given, 1, 2)
  if redis.call('EXISTS', key_of('task', id)) == 1 then
    local outcome = redis.call('GET', key_of('outcome', id))
    if outcome then return { 'final', outcome } end
    if MAY_WRITE then redis.call('HSET', key_of('task', id), TASK.watched, 1) end
  else
    local state = redis.call('HGET', key_of('run', id), RUN.state)
    if not state then return { 'unknown' } end
    if state == 'completed' or state == 'failed' then return { 'run', state } end
    if MAY_WRITE then redis.call('HSET', key_of('run', id), RUN.watched, 1) end
  end
  -- While Redis rejects writes, no watcher is registered, and the client polls instead.
  if MAY_WRITE then redis.call('SADD', key_of('watchers', id), instance) end
  return { 'pending' }
end)
