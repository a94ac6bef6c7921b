#!lua flags=no-writes
-- Counts running tasks by capability, and lists those that have been quiet since a given time.
--
-- ARGV[4..]: that time in ms, then instances
-- Reply: {{capability, count}, ...}, {{id, capability, instance, ms since when it is quiet, 1 if it has timed out}, ...},
--   {{instance, count}, ...}

-- @include core/queue/task/common

local before = tonumber(ARGV[4])
-- As in tasks/rules/wait-note.ts.
local WAIT_NOTE, OVERRUN_NOTE = '^waits for ', 'attempt %s has timed out, but its handler does not return'

-- -> ms | nil: it has a timeout, or waits for a task or a lock
local function quiet_since(task)
  local started_at, active_at = tonumber(task.started_at) or now, tonumber(task.active_at)
  local is_waiting = string.find(task.progress_note or '', WAIT_NOTE) and (active_at or now) >= started_at
  return not task.timeout and not is_waiting and math.max(started_at, active_at or 0) or nil
end

local counts, quiet, held = {}, {}, {}
for i = 5, #ARGV do
  local instance = ARGV[i]
  local ids = redis.call('SMEMBERS', KEY.held(instance))
  held[#held + 1] = { instance, #ids }
  for _, id in ipairs(ids) do
    local key = KEY.task(id)
    local task =
      HMGET(key, TASK.capability, TASK.attempt, TASK.started_at, TASK.active_at, TASK.timeout, TASK.progress_note)
    if task.capability then
      counts[task.capability] = (counts[task.capability] or 0) + 1
      local since = quiet_since(task)
      -- The note outlasts its attempt.
      if task.progress_note and task.progress_note == OVERRUN_NOTE:format(task.attempt or '') then
        quiet[#quiet + 1] = { id, task.capability, instance, tonumber(task.started_at) or now, 1 }
      elseif since and since <= before then
        quiet[#quiet + 1] = { id, task.capability, instance, since }
      end
    end
  end
end
local rows = {}
for capability, count in pairs(counts) do
  rows[#rows + 1] = { capability, count }
end
return { rows, quiet, held }
