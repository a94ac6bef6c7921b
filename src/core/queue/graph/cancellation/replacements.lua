#!lua flags=allow-oom
-- Ends the wait for replaced work (submit/replace.lua), or for a task that an operator has skipped or completed.
--
-- ARGV[4..]: the digest of the unique key or the id of that task, a task that has not stopped | '', then the tops that
--   have stopped
-- Reply: {tasks that are now ready}, {tasks that ended}, 1 if more tasks must be released | 0

-- @include core/queue/task/prelude
-- @lazy core/queue/waits/suspended
-- @include core/queue/graph/finish-task

local digest, awaited = unpack(ARGV, 4, 5)
local replaced, successors = KEY.replaced(digest), KEY.successors(digest)
for i = 6, #ARGV do
  local top = ARGV[i]
  redis.call('HDEL', replaced, top)
end
if redis.call('EXISTS', replaced) == 1 then
  redis.call('HSET', KEY.replacing, digest, awaited)
  return { {}, {}, 0 }
end

local ready, ended, parents = {}, {}, {}
for _, id in ipairs(redis.call('LPOP', successors, BUDGET) or {}) do
  local task = redis.call('SREM', KEY.open(id), '#replaced') == 1 and read_task(id)
  if task and task.state == 'blocked' then
    local waits = redis.call('SCARD', KEY.open(id))
    if waits == 0 then
      unblock(id, ready, task)
    elseif waits == 1 and redis.call('SISMEMBER', KEY.open(id), '#outcome') == 1 then
      lazy.fixed_outcome.apply_stored(id, task, parents, ended)
    else
      if task.continues then begin_expiration_if_free(id) end
      if task.approval then ask_if_last(id, task.approval, now) end
    end
  end
end
local more = redis.call('EXISTS', successors)
if more == 0 then redis.call('HDEL', KEY.replacing, digest) end
if #parents > 0 then more = math.max(more, (release_dependents(parents, BUDGET, ready, ended))) end
resume_waiters(ready)
policies.flush()
flush_notices()
return { ready, ended, more }
