#!lua flags=allow-oom
-- Records that the broker confirmed task messages. Managers recheck these tasks after a delay, in case a message was
-- lost. Ignores tasks that were claimed in the meantime, and tasks that expect a newer message (a later attempt, or
-- after a redrive).
--
-- ARGV[4]: ms until the recheck
-- ARGV[5..], per message:
--   class of its task
--   id
--   attempt: the attempt that it is for | '' any
--   deaths: the task's number of deaths when it was published
--   kind: "new": just published | '': presumably still queued
--   checks: how many times a manager found the task unclaimed (rules/outbox.ts)
-- Reply: 0

-- @include core/queue/task/prelude

local function read_to_confirm(key)
  return HMGET(key, TASK.attempt, TASK.deaths, TASK.state, TASK.withheld_by, TASK.queued_for, TASK.listed_in)
end

local next_check = now + tonumber(ARGV[4]) + 0.5
-- `scores`: by the number of checks, because formatting a number costs as much as a command.
local lists, scores = {}, {}
-- Whether the task expects the message for this attempt and number of deaths.
local function waits_for(task, attempt, deaths)
  return next_attempt(task) == tonumber(attempt) and (tonumber(task.deaths) or 0) == tonumber(deaths)
end

local function confirm(class, id, attempt, deaths, kind, checks)
  local key = KEY.task(id)
  local task = read_to_confirm(key)
  -- The task expects no message, or one that is not confirmed yet.
  if task.listed_in or attempt ~= '' and not waits_for(task, attempt, deaths) then return end
  if not task.withheld_by then
    if kind == 'new' and task.state == 'ready' then redis.call('HSET', key, TASK.sent_at, NOW) end
    local list = lists[class]
    if not list then
      list = {}
      lists[class] = list
    end
    scores[checks] = scores[checks] or string.format('%.17g', next_check + tonumber(checks) / 2048)
    list[#list + 1] = scores[checks]
    list[#list + 1] = id
  elseif kind == 'new' and task.queued_for == UNCONFIRMED then
    -- The message outlasts the gate. A claim that met the gate would have used it up, and removed UNCONFIRMED.
    redis.call('HSET', key, TASK.queued_for, next_attempt(task), TASK.sent_at, NOW)
  end
end

for i = 5, #ARGV, 6 do
  local class, id, attempt, deaths, kind, checks = unpack(ARGV, i, i + 5)
  confirm(class, id, attempt, deaths, kind, checks)
end
for class, list in pairs(lists) do
  redis.call('ZADD', KEY.ready(class), 'XX', unpack(list))
end
return 0
