#!lua flags=allow-oom
-- Schedules the sweeps of cancelled trees.
--
-- ARGV[4..], one of:
--   "copy", root, then marks
--   "postpone", root
--   "due", the maximum number. Reply: {ms until which they are reserved, {roots}}
--   "finish", root, ms until which it was reserved, 1 to keep its marks | 0

-- @include core/queue/task/prelude
-- @include cancel-gate

local LEASE_MS = 10000
local marks = lazy.cancel_marks
local action, root = ARGV[4], ARGV[5]
if action == 'copy' then
  for i = 6, #ARGV do
    local mark = ARGV[i]
    local top = marks.top(mark)
    local known = redis.call('HGET', KEY.cancelled(root), top)
    if not known or marks.time_of(mark) > marks.time_of(known) then
      marks.request_sweep(root)
      redis.call('HSET', KEY.cancelled(root), top, mark)
    end
  end
elseif action == 'postpone' then
  if marks_of(root) then marks.request_sweep(root) end
elseif action == 'due' then
  local max_roots = ARGV[5]
  local roots = redis.call('ZRANGEBYSCORE', KEY.sweeps, '-inf', now, 'LIMIT', 0, max_roots)
  for _, due in ipairs(roots) do
    redis.call('ZADD', KEY.sweeps, now + LEASE_MS, due)
  end
  return { now + LEASE_MS, roots }
else
  local reserved_until, keeps_marks = tonumber(ARGV[6]), ARGV[7]
  if tonumber(redis.call('ZSCORE', KEY.sweeps, root) or '') ~= reserved_until then return 0 end
  if keeps_marks == '1' then
    redis.call('ZADD', KEY.sweeps, now + RETENTION + LEASE_MS, root)
  else
    redis.call('ZREM', KEY.sweeps, root)
    redis.call('UNLINK', KEY.cancelled(root))
  end
end
return 0
