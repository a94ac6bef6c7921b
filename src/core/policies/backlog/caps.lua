-- Decides whether a cap refuses new work. A lazy module of the scripts that accept tasks; see caps.ts.

-- @include groups

local function count_of_capability(capability)
  local count = 0
  -- '@' follows '?'.
  for _, group in
    ipairs(redis.call('ZRANGE', KEY.backlogGroups, '[' .. capability .. '?', '(' .. capability .. '@', 'BYLEX'))
  do
    count = count + redis.call('ZCARD', KEY.backlogGroup(group))
  end
  return count
end

local function count_of_tenant(tenant) return redis.call('ZCARD', KEY.backlogGroup('~' .. tenant)) end

local function refusal(kind, name, count_of)
  local max = name and tonumber(redis.call('HGET', KEY.backlogCaps, kind .. name))
  return max and count_of(name) >= max and { 'refused', 'backlog', kind .. name, max }
end

-- -> {"refused", "backlog", name of the cap, its maximum} | false or nil
local function refusal_of(capability, tenant)
  return refusal('capability:', capability, count_of_capability) or refusal('tenant:', tenant, count_of_tenant)
end

local function refusal_by_waitlist(cap, class)
  for ahead = 0, tonumber(class) do
    if redis.call('SISMEMBER', KEY.waitlists, cap .. '.p' .. ahead) == 1 then
      return { 'refused', 'backlog', cap, tonumber(redis.call('HGET', KEY.backlogCaps, cap)) or 0 }
    end
  end
end

-- A newly published task waits behind the waitlisted ones, even if the cap has room or was removed.
local function refusal_behind(capability, tenant, class)
  return refusal_by_waitlist('capability:' .. capability, class)
    or tenant and refusal_by_waitlist('tenant:' .. tenant, class)
end

-- `task` and `options`: as for the hook `refusal`.
local function refusal_of_task(task, options)
  local is_keyed = task.order_key or options.debounce or task.replaces
  if options.is_uncapped or task.digest == FROM_MESSAGE and is_keyed then return nil end
  local is_new_message = task.fingerprint and not options.waitlisted_at
  return refusal_of(task.capability, task.tenant)
    or is_new_message and refusal_behind(task.capability, task.tenant, task.priority)
end

-- `subjects`: JSON of a list of [capability] or [capability, tenant].
local function refusal_of_any(subjects)
  for _, subject in ipairs(cjson.decode(subjects)) do
    local found = refusal_of(unpack(subject))
    if found then return found end
  end
end

return { refusal_of_task = refusal_of_task, refusal_of_any = refusal_of_any }
