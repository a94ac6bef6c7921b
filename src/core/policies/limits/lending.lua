-- A handler that waits for other tasks lends the slots that those tasks or its descendants need. Otherwise parents could
-- fill a limit and wait forever. It keeps its other slots, which may stand for something that it still uses. Part of the
-- module lazy.limits.

-- @include core/queue/task/common
-- @include capacity
-- @include invitations
-- @include core/queue/waits/blockers

-- How long a limit keeps its next free slot for a handler that has asked for it. The handler asks more often.
local RETURN_MS = 1000
-- How many tasks are searched for the limits that a wait needs.
local MAX_NEEDED = 250

-- The keys whose slots a task has lent now, as a set.
local function lent_by(task)
  local keys = {}
  for _, use in ipairs(task.state == 'running' and task.lends_in == task.token and uses_of(task.lends or '') or {}) do
    keys[use.key] = true
  end
  return keys
end

-- Records which limits of the running task `id` the task `borrower_id` needs too. -> whether there are any
local function share(id, above, borrower_id, borrower)
  local needs, lends, is_shared = {}, {}, false
  for _, use in ipairs(uses_of(borrower.limit)) do
    needs[use.key] = true
  end
  for _, use in ipairs(above.state == 'running' and uses_of(above.limit or '') or {}) do
    is_shared = is_shared or needs[use.key]
    if needs[use.key] or is_listed_in(above.lends, use.key, ',') then
      lends[#lends + 1] = use.key
      if above.lends_in == above.token then free_slot(id, use.key) end
    end
  end
  if not is_shared then return false end
  above.lends, borrower.lender = table.concat(lends, ','), id
  redis.call('HSET', KEY.task(id), TASK.lends, above.lends)
  redis.call('HSET', KEY.task(borrower_id), TASK.lender, id)
  return true
end

-- Tells the running ancestors of a new task which of their limits it needs.
-- -> the age of the oldest such ancestor, so that the task precedes those that would compete with it | nil
local function borrow(id, task)
  local age
  for ancestor in string.gmatch(path_of(task), '%S+') do
    local above = HMGET(
      KEY.task(ancestor),
      TASK.state,
      TASK.token,
      TASK.limit,
      TASK.lends,
      TASK.lends_in,
      TASK.limited_at,
      TASK.submitted_at
    )
    if share(ancestor, above, id, task) then
      age = math.min(age or math.huge, above.limited_at or above.submitted_at)
    end
  end
  return age and exactly(age)
end

-- What must end before the task or run `id` can. -> ids, and other targets that start with '#'
local function needs_of(id, task)
  if not task.state then
    local run = target_named('run', id) or id
    local members = redis.call('LRANGE', KEY.members(run), 0, MAX_NEEDED - 1)
    for n, key in ipairs(members) do
      members[n] = join(run, key)
    end
    return members
  end
  if task.state ~= 'blocked' and task.state ~= 'suspended' then return {} end
  local open = redis.call('SRANDMEMBER', KEY.open(id), MAX_NEEDED)
  return task.state == 'blocked' and blockers(id, open, task.order_key) or open
end

-- `awaited`: the tasks and runs that the handler waits for. They need not be descendants. What they wait for changes,
-- so the handler repeats this call.
local function lend(id, task, awaited)
  local seen = { [id] = true }
  for _, other in ipairs(awaited) do
    if not seen[other] then
      seen[other] = true
      local borrower =
        HMGET(KEY.task(other), TASK.state, TASK.limit, TASK.finished_at, TASK.capability, TASK.tenant, TASK.order_key)
      if borrower.state and not borrower.finished_at then
        -- A task gets its declared limits only when it arrives at them.
        local declared = string.match(declaration_of(borrower.capability, borrower.tenant) or ' ', ' (.*)')
        borrower.limit = (borrower.limit or '') .. ',' .. declared
        share(id, task, other, borrower)
      end
      for _, need in ipairs(#awaited < MAX_NEEDED and needs_of(other, borrower) or {}) do
        awaited[#awaited + 1] = need
      end
    end
  end
  redis.call('HSET', KEY.task(id), TASK.lends_in, task.token)
  for _, use in ipairs(uses_of(task.lends or '')) do
    free_slot(id, use.key)
    withdraw_invitation(use.key, id)
  end
end

-- A borrower has ended, so its lender may be about to continue. Until then, only its other borrowers get the slot.
local function keep_for_lender(id)
  local task = HMGET(KEY.task(id), TASK.state, TASK.token, TASK.lends, TASK.lends_in)
  for key in pairs(lent_by(task)) do
    local asked = invitations_of(key)[id]
    if not (asked and asked.route == ASKED and asked.ends > now) then
      add_invitation(key, id, 0, now + HOLD_MS, KEPT)
    end
  end
end

-- Takes a slot of each limit for a handler that has begun, or asks that the next free ones be kept for it. A pause or
-- a concurrency of 0 does not keep such a handler from its slot. -> whether it has them all
local function retake(id, limit)
  local uses, is_full = uses_of(limit), false
  for _, use in ipairs(uses) do
    is_full = is_full or free_slots_of(use.key) <= 0 and redis.call('EXISTS', KEY.using(use.key)) == 1
  end
  for _, use in ipairs(uses) do
    if is_full then
      add_invitation(use.key, id, 0, now + RETURN_MS, ASKED)
    else
      take_slot(use.key, id, 0)
      withdraw_invitation(use.key, id)
    end
  end
  return not is_full
end

-- -> whether the task has all the slots that it has lent again
local function take_back(id, task)
  local has_all = retake(id, task.lends_in == task.token and task.lends or '')
  if has_all then redis.call('HDEL', KEY.task(id), TASK.lends_in) end
  return has_all
end
