-- Maintains the indexes of runs by root, label, tenant, death and outcome. A standalone task counts as a run of its own.

-- @include common

-- `names`: keys without the prefix, separated by spaces (run-indexes.ts). `at`: the run's score in the index of all
-- runs. -> true if the run was missing from an index
local function index_run(run, at, names, is_new)
  if is_new then redis.call('HSET', KEY.indexed, run, names) end
  local known = not is_new and redis.call('HGET', KEY.indexed, run) or ''
  local all, is_known, is_changed = { known }, {}, false
  for name in string.gmatch(known, '%S+') do
    is_known[name] = true
  end
  for name in string.gmatch(names, '%S+') do
    if redis.call('ZADD', PREFIX .. ':' .. name, at, run) == 1 then is_changed = true end
    if not is_new and not is_known[name] then
      all[#all + 1], is_known[name], is_changed = name, true, true
    end
  end
  if is_changed and not is_new then redis.call('HSET', KEY.indexed, run, table.concat(all, ' ')) end
  return is_changed
end

-- For a task that has died, has been refused, or has an answered approval. `task` has the fields in_run and capability.
-- A task that died with a dependency is in the run of that dependency.
local function index_outcome(id, task, is_dead)
  local run = task.in_run and split(id) or id
  local at = redis.call('ZSCORE', KEY.runs, run)
  if at then index_run(run, at, 'label:#outcomes:{' .. task.capability .. '}' .. (is_dead and ' label:#dead' or '')) end
end

local has_indexes
local function unindex_run(run)
  if has_indexes == nil then has_indexes = redis.call('EXISTS', KEY.indexed) == 1 end
  local names = has_indexes and redis.call('HGET', KEY.indexed, run)
  if not names then return end
  for name in string.gmatch(names, '%S+') do
    redis.call('ZREM', PREFIX .. ':' .. name, run)
  end
  redis.call('HDEL', KEY.indexed, run)
end

-- `task` has the fields root, labels, tenant and in_run. The names of label indexes are known only from KEY.indexed.
local function is_unindexed(id, task)
  if not task.root and not task.labels and not task.tenant then return false end
  local run = task.in_run and split(id) or id
  local names = redis.call('HGET', KEY.indexed, run) or ''
  if task.root and not string.find(names, 'tree:{' .. task.root .. '}', 1, true) then return true end
  if task.labels and task.labels ~= '{}' and not string.find(names, 'label:[^#]') then return true end
  if task.tenant and not string.find(names, 'label:#tenant:{' .. task.tenant .. '}', 1, true) then return true end
  -- A run may have any number of labels, so only its first indexes are checked.
  local checked = 0
  for name in string.gmatch(names, '%S+') do
    if not redis.call('ZSCORE', PREFIX .. ':' .. name, run) then return true end
    checked = checked + 1
    if checked == 40 then break end
  end
  return false
end
