#!lua flags=allow-oom
-- Ends the wait for replaced work (submit/replace.lua).
--
-- ARGV[4..]: the digest of the unique key, a replaced task that has not stopped | '', then the tops that have stopped
-- Reply: {tasks that are now ready}, {}, 1 if more successors must be released | 0

-- @include core/queue/task/prelude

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

local ready = {}
for _, id in ipairs(redis.call('LPOP', successors, BUDGET) or {}) do
  local task = redis.call('SREM', KEY.open(id), '#replaced') == 1 and read_task(id)
  if task and task.state == 'blocked' then
    if redis.call('EXISTS', KEY.open(id)) == 0 then
      unblock(id, ready, task)
    elseif task.approval then
      ask_if_last(id, task.approval, now)
    end
  end
end
local more = redis.call('EXISTS', successors)
if more == 0 then redis.call('HDEL', KEY.replacing, digest) end
policies.flush()
flush_notices()
return { ready, {}, more }
