-- Attaches limits to the task scripts. A task without limits loads nothing of limits.lua.

-- @lazy limits

-- Started work keeps its age at limits and locks, except after every fourth failure.
local function loses_age(task)
  local failed = tonumber(task.failed_attempts) or 0
  return failed > 0 and failed % 4 == 0
end

-- The limits that agents declare on a capability (registry/declarations.lua) and the limit of a tenant that has a record,
-- as TASK.declared records them. Read once per call. -> '<capability> <limits>' | nil
local declarations = {}
local function declaration_of(capability, tenant)
  if declarations[capability] == nil then
    local declared = redis.call('HGET', KEY.declaredLimits, capability)
    declarations[capability] = declared and capability .. ' ' .. declared
  end
  local declared, key = declarations[capability] or nil, tenant and 'tenant:' .. tenant
  if key and declarations[key] == nil then
    local of_tenant = HMGET(KEY.limit(key), LIMIT.concurrency, LIMIT.tokens, LIMIT.paused_until)
    declarations[key] = (of_tenant.concurrency or of_tenant.tokens or of_tenant.paused_until or false)
      and redis.call('HEXISTS', KEY.tenants, tenant) == 1
  end
  return key and declarations[key] and (declared and declared .. ',' or capability .. ' ') .. key or declared
end

local function has_outdated_limits(task) return task.declared ~= declaration_of(task.capability, task.tenant) end

-- A tenant's wait queue at a limit, as the audit names it: KEY.waiting without its kind. -> class, line, tenant
local function decode_wait_queue(name) return string.match(name, '^p([0-3]):{(.-)}:(.*)$') end

function hooks.wait(id, task, unsaved)
  if task.declared ~= declaration_of(task.capability, task.tenant) then
    lazy.limits.apply_declared(id, task, unsaved)
  end
  if task.limit and not lazy.limits.invite_or_wait(id, task) then return 'limited' end
end

function hooks.obstacle(id, task, instance)
  if task.declared ~= declaration_of(task.capability, task.tenant) then return 'outdated' end
  if task.limit and not lazy.limits.has_room(id, task) then return 'limit' end
  -- The agent could not tell from the message that the task holds slots of limits while it waits there.
  if task.declared and not instance then return 'declared' end
  if task.limit then needs_slot[task] = true end
end

function hooks.obstructed(id, task, holder, obstacle)
  if obstacle == 'outdated' then
    if task.limit then lazy.limits.give_back(id, task) end
    lazy.limits.apply_declared(id, task)
    -- The earlier policies have found no obstacle, so only this one or a later one can.
    local grant
    grant, obstacle = try_start(id, task, holder)
    if grant then return grant end
  end
  if obstacle == 'limit' then
    if lazy.limits.step_back(id, task) then return try_start(id, task, holder) end
    return become_limited(id, task)
  end
end

function hooks.started(id, task, holder, token, unsaved, note)
  if task.limit then lazy.limits.charge(id, task) end
  -- Also without limits, since a move or a changed declaration may have removed those that refused it.
  if task.refusals then redis.call('HDEL', KEY.task(id), TASK.refusals) end
  if task.declared then note = note .. ';' .. task.limit end
end

function hooks.timers(timed, polled) table.insert(timed, KEY.refills) end

function hooks.due(budget, ready)
  local BATCH_SIZE = 50
  for _, limit in ipairs(redis.call('ZRANGEBYSCORE', KEY.refills, '-inf', now, 'LIMIT', 0, BATCH_SIZE)) do
    if budget > 0 then budget = lazy.limits.check(limit, budget, ready) end
  end
end

function hooks.attempt_ended(id, task, settlement, has_run)
  if task.limit then
    if has_run then
      lazy.limits.free_slots(id, task.limit)
    else
      lazy.limits.give_back(id, task)
    end
    if settlement.verdict == 'suspend' then redis.call('HSET', KEY.task(id), TASK.resumes, 1) end
    if settlement.verdict == 'lose' then redis.call('HSET', KEY.task(id), TASK.rescued_at, NOW) end
  end
end

function hooks.grace(id, task, phase, ms)
  if phase == 'begun' and task.limit then lazy.limits.begin_grace(id, task.limit, ms) end
  if phase == 'returned' and task.limit then lazy.limits.end_grace(id, task.limit) end
end

function hooks.is_holding(id, task, until_over)
  if not until_over and task.limit and lazy.limits.is_in_grace(id, task.limit) then return true end
end

function hooks.ended(id, task, is_stopping)
  if task.limit then lazy.limits.leave_limit(id, task.limit, task.state, task.lender) end
end

function hooks.admit(budget, ready)
  if is_loaded('limits') then budget = lazy.limits.admit_freed(budget, ready) end
end

function hooks.flush()
  if is_loaded('limits') then
    lazy.limits.admit_later()
    lazy.limits.write_hashes()
  end
end
