#!lua flags=no-writes
-- Counts the tasks of a run by capability and state.
--
-- ARGV[4..]: run, first and last position among its tasks
-- Reply: the number of tasks in this range, {capability, state, count}, ...

-- @include core/queue/task/prelude

local run, first, last = unpack(ARGV, 4, 6)
local keys = redis.call('LRANGE', KEY.members(run), first, last)
if #keys == 0 and first == '0' then keys = { '' } end
local counts = {}
for _, key in ipairs(keys) do
  local id = join(run, key)
  local task = HMGET(KEY.task(id), TASK.state, TASK.capability, TASK.priority)
  local state = task.state
  -- A fractional score means that the broker has confirmed the message (rules/outbox.ts).
  if state == 'ready' and (tonumber(redis.call('ZSCORE', KEY.ready(task.priority), id) or 0) % 1) > 0 then
    state = 'dispatched'
  end
  if state then
    local of = counts[task.capability] or {}
    counts[task.capability] = of
    of[state] = (of[state] or 0) + 1
  end
end
local reply = { #keys }
for capability, of in pairs(counts) do
  for state, count in pairs(of) do
    reply[#reply + 1] = { capability, state, count }
  end
end
return reply
