-- Maintains the backlog index. A lazy module of the task scripts, used as lazy.backlog.
--
-- Invariant: after a script has changed anything that group_of reads, it calls `update`, `enter` or `started`.

-- @include groups

-- By group: what this call has already written.
local is_listed, has_start = {}, {}
-- By id: the groups that this call has set, which a record that was read earlier lacks.
local changed = {}
-- By group: the ids of started tasks that have yet to be removed. See write_after.
local unwritten_starts = {}

local function add(group, id, since)
  redis.call('ZADD', KEY.backlogGroup(group), since, id)
  is_listed[group] = is_listed[group] or redis.call('ZADD', KEY.backlogGroups, '0', group)
end

-- `...`: ids. -> whether the group still has tasks
local function remove(group, ...)
  local key = KEY.backlogGroup(group)
  redis.call('ZREM', key, ...)
  if redis.call('EXISTS', key) == 1 then return true end
  redis.call('ZREM', KEY.backlogGroups, group)
  redis.call('HDEL', KEY.backlogStarts, group)
  is_listed[group], has_start[group] = nil, nil
  return false
end

local function write_starts()
  for group, ids in pairs(unwritten_starts) do
    unwritten_starts[group] = nil
    if remove(group, unpack(ids)) then
      has_start[group] = has_start[group] or redis.call('HSET', KEY.backlogStarts, group, NOW)
    end
  end
end

local function since_of(id, task)
  if task.state == 'ready' then return task.ready_at end
  if task.state == 'limited' or task.state == 'blocked' then return task.submitted_at end
  return redis.call('ZSCORE', KEY.timers, id)
end

-- Adds a task to its group. The caller stores the group in TASK.counted_in. -> the group | nil
local function enter(id, task)
  write_starts()
  local group = group_of(task)
  if group then add(group, id, since_of(id, task) or NOW) end
  if group and task.tenant then add('~' .. task.tenant, id, 0) end
  return group
end

-- Puts a task into the group that its stored record calls for. `task`: that record, if the caller has kept it current.
-- -> the group | nil, and the record
local function update(id, task)
  local counted_in = task and changed[id]
  task = task or read_task(id)
  counted_in = counted_in or task.counted_in
  local group, before = enter(id, task), counted_in ~= '' and counted_in or nil
  if group ~= before then
    if before then remove(before, id) end
    if task.tenant and not group then remove('~' .. task.tenant, id) end
    changed[id] = group or ''
    redis.call('HSET', KEY.task(id), TASK.counted_in, changed[id])
  end
  return group, task
end

-- Like `update` for a task that starts, but without reading it again.
-- -> whether it was counted. The caller then sets TASK.counted_in to ''.
local function started(id, task)
  local group = changed[id] or task.counted_in or ''
  if group == '' then return false end
  changed[id] = ''
  collect(unwritten_starts, group, id)
  if not is_buffering then write_starts() end
  if task.tenant then remove('~' .. task.tenant, id) end
  return true
end

-- Whether a ready task of the same group has waited longer.
local function has_older(task)
  write_starts()
  return redis.call('ZCOUNT', KEY.backlogGroup(group_of(task)), '-inf', '(' .. task.ready_at) > 0
end

return {
  has_older = has_older,
  enter = enter,
  update = update,
  write_starts = write_starts,
  started = started,
  remove = remove,
}
