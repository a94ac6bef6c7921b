-- Finds out whether a tree can be archived.

-- @include core/ports/archive/marks
-- @include common
-- @include core/queue/task/ids

-- -> nil: the run is not stored | its record, in which `finished_at` is false if it is unfinished
local function read_run(id)
  local run = HMGET(KEY.run(id), RUN.state, RUN.finished_at, RUN.total, RUN.half_deleted, RUN.replies_owed)
  if run.state then return run end
  local task = HMGET(KEY.task(id), TASK.state, TASK.finished_at, TASK.retired_by, TASK.replies_owed)
  return task.state and task or nil
end

local function indexes_of(id) return redis.call('HGET', KEY.indexed, id) or '' end
local function root_in(indexes) return string.match(indexes, 'tree:{(.-)}') end

-- Handlers reread the results that they have waited for, also after a replay.
-- -> when the last such handler ended | nil: one is unfinished
local function read_until(id)
  local latest = 0
  for _, reader in ipairs(redis.call('ZRANGE', KEY.kept(id), 0, -1)) do
    local task = HMGET(KEY.task(reader), TASK.state, TASK.finished_at)
    if task.state and not task.finished_at then return nil end
    -- A unique key counts as a reader until it expires.
    local ends = tonumber(task.finished_at or string.match(reader, '^#key:(%d+)') or '')
    latest = math.max(latest, ends or (is_archived(reader) and now or 0))
  end
  return latest
end

-- -> 'running': the end of a run reports the tree again | 'needed': check again later | 'gone' | 'shared'
--   | {runs = {{id, ms when it was submitted, its indexes}}, size, finished_at, read_until, digest}
-- The digest changes with every change that the tree can undergo after its end.
local function survey(root)
  local of_root = read_run(root)
  if of_root and not of_root.finished_at then return 'running' end
  -- Newest first, since a late run is the most likely to be unfinished.
  local ids = redis.call('ZREVRANGE', KEY.tree(root), 0, -1)
  if of_root then ids[#ids + 1] = root end
  local tree, facts = { runs = {}, size = 0, finished_at = 0, read_until = 0 }, {}
  for _, id in ipairs(ids) do
    local member = id == root and of_root or read_run(id)
    if member then
      if member.state == 'open' or member.half_deleted then return 'needed' end
      if not member.finished_at then return 'running' end
      if (tonumber(member.replies_owed) or 0) > 0 then return 'needed' end
      local indexes, latest = indexes_of(id), read_until(id)
      if not latest then return 'needed' end
      if select(2, string.gsub(indexes, 'tree:{', '')) > (id == root and 0 or 1) then return 'shared' end
      if id ~= root and redis.call('EXISTS', KEY.tree(id)) == 1 then return 'shared' end
      tree.runs[#tree.runs + 1] = { id, redis.call('ZSCORE', KEY.runs, id) or member.finished_at, indexes }
      tree.size = tree.size + (member.total or 1)
      tree.finished_at = math.max(tree.finished_at, member.finished_at)
      tree.read_until = math.max(tree.read_until, latest)
      facts[#facts + 1] =
        table.concat({ id, member.finished_at, member.total or '', member.retired_by or '', indexes }, ' ')
    end
  end
  if #tree.runs == 0 then return 'gone' end
  local budget = redis.call('HGETALL', KEY.budget(root))
  table.sort(budget)
  facts[#facts + 1] = table.concat(budget, ' ')
  facts[#facts + 1] = redis.call('ZRANGE', KEY.outputIndex('logs', root), -1, -1)[1] or ''
  facts[#facts + 1] = redis.call('HLEN', KEY.cancelled(root))
  tree.digest = redis.sha1hex(table.concat(facts, '\n'))
  return tree
end
