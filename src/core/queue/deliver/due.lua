-- Returns the ready tasks that were not published in time or are due for a recheck, most urgent class first. Each is
-- reserved for the caller for DISPATCH_MS. A policy may withhold it instead. First serves the lists that are due.
--
-- ARGV[4]: the maximum number of tasks
-- Reply, per task:
--   {ready task, 1 if the broker has confirmed a message | 0, how many times a manager since found the task unclaimed,
--     by how many ms its message has been overtaken in its queue | 0, 1 if its confirm may only be late | 0,
--     1 if its message was sent long after it became ready | 0,
--     if its only message is its publisher's: the class of that message's queue}

-- @include core/queue/task/prelude
-- @lazy core/queue/routing/serve-lists

local max = tonumber(ARGV[4])
local found = {}
-- rules/outbox.ts defines these.
local LATE_CONFIRM_MS, REORDER_MS = 30000, 60000

local handed_over = {}
if redis.call('EXISTS', KEY.routes) == 1 then lazy.serve_lists.serve_due(handed_over) end
for n, described in ipairs(handed_over) do
  found[n] = { described, 0, 0, 0, 0, 0 }
end

-- Whether a task must wait in a list that does not have it.
local function lacks_entry(id, task)
  local list = task.listed_in
  if not list then return not has_message(task) and waiting_route(id, task) end
  if not redis.call('ZSCORE', KEY.pickList(list), id) then return true end
  if owner_of(list) then return false end
  -- Release 0.7 did not index the lists of capabilities.
  return list_of(id, task) ~= list or not redis.call('ZSCORE', KEY.routes, list)
end

local delivered = {}
local function delivered_until(mark)
  delivered[mark] = delivered[mark] or tonumber(redis.call('GET', KEY.delivered(mark))) or 0
  return delivered[mark]
end

-- How much younger than the task's message the latest one is that its queue has delivered (claim.lua).
local function overtaken_by(task, queued_in)
  local queue = task.capability .. '.p' .. (queued_in or task.priority)
  local latest = math.max(delivered_until(queue), queued_in and delivered_until(queue .. ':published') or 0)
  return math.max(0, latest - math.max(tonumber(task.sent_at) or 0, tonumber(task.ready_at) or now))
end

for class = 0, 3 do
  local index = KEY.ready(class)
  local entries = redis.call('ZRANGEBYSCORE', index, '-inf', now, 'WITHSCORES', 'LIMIT', 0, math.max(0, max - #found))
  for i = 1, #entries, 2 do
    local id, score = entries[i], tonumber(entries[i + 1])
    local task = read_task(id)
    local was_withheld = task.withheld_by
    if task.state ~= 'ready' then
      redis.call('ZREM', index, id)
    elseif not was_withheld and lacks_entry(id, task) then
      local moved = {}
      place_ready(id, task, moved)
      found[#found + 1] = moved[1] and { moved[1], 1, 0, 0, 0, 0 }
    elseif task.listed_in then
      redis.call('ZADD', index, digits(now + READY_CHECK_MS + DEFERRED_MS) .. '.5', id)
      found[#found + 1] = { describe(id, task), 1, 0, 0, 0, 0 }
    elseif not policies.publishing(id, task) then
      -- Keep the fraction of the score, which encodes the confirm and the check count (rules/outbox.ts).
      local fraction = score % 1
      local is_confirmed = fraction > 0
      redis.call('ZADD', index, now + DISPATCH_MS + fraction, id)
      local checks = is_confirmed and (fraction - 0.5) * 2048 or 0
      local is_recent = not is_confirmed and now - (tonumber(task.ready_at) or 0) < LATE_CONFIRM_MS
      local is_requeued = (tonumber(task.sent_at) or 0) > (tonumber(task.ready_at) or now) + REORDER_MS
      local queued_in = task.queued_for == '1' and not task.sent_at and tonumber(task.published_in) or nil
      found[#found + 1] = {
        describe(id, task),
        is_confirmed and 1 or 0,
        checks,
        overtaken_by(task, queued_in),
        is_recent and 1 or 0,
        is_requeued and 1 or 0,
        queued_in,
      }
    elseif not was_withheld and score % 1 > 0 then
      redis.call('HSET', KEY.task(id), TASK.queued_for, next_attempt(task))
    elseif not was_withheld and tonumber(task.queued_for) ~= next_attempt(task) then
      -- Its sender may still report a confirm (dispatched.lua).
      redis.call('HSET', KEY.task(id), TASK.queued_for, UNCONFIRMED)
    end
  end
  if #found >= max then break end
end
policies.flush()
flush_notices()
return found
