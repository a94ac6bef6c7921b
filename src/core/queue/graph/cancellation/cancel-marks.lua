-- Reads and writes the marks of cancelled trees. A lazy module (see cancel-gate.lua).
--
-- A mark is '<ms> <size> <top> <requester>'. `size`: for a run, the number of tasks that it had.
-- An exemption is stored like the mark that it refers to, with '<top>><task id>' as its top.

-- @include core/queue/task/common

local SWEEP_DELAY_MS = 5000

-- The fraction distinguishes a request from a manager's reservation. `only`: 'LT' | nil, as for ZADD.
local function request_sweep(root, only)
  local score = digits(now + SWEEP_DELAY_MS) .. '.5'
  if only then return redis.call('ZADD', KEY.sweeps, only, score, root) end
  redis.call('ZADD', KEY.sweeps, score, root)
end

local function encode_mark(at, size, top, requester) return digits(at) .. ' ' .. size .. ' ' .. top .. ' ' .. requester end

-- -> the time, the size and the top
local function decode_mark(mark)
  local at, size, top = string.match(mark, '^(%d+) (%d+) (%S+)')
  return tonumber(at), tonumber(size), top
end

local function time_of(mark) return (decode_mark(mark)) end
local function top(mark) return mark and select(3, decode_mark(mark)) end

-- By root and task: its own mark, that of its run, whether it is a compensation task, and who else has submitted it.
-- The tasks of a batch share most of their ancestors.
local known = {}

-- Stores a mark, and schedules its sweep. -> the mark
local function add(root, name, size, requester)
  request_sweep(root)
  -- Later than the previous mark even within one ms, so that no exemption from that one applies.
  local previous = redis.call('HGET', KEY.cancelled(root), name)
  local at = previous and math.max(now, time_of(previous) + 1) or now
  local mark = encode_mark(at, size, name, requester)
  redis.call('HSET', KEY.cancelled(root), name, mark)
  known = {}
  return mark
end

-- After retention has deleted a task or run, another one may have its id.
local function is_about(mark, submitted_at) return not submitted_at or tonumber(submitted_at) <= time_of(mark) end

local function own_mark(root, id)
  local mark = redis.call('HGET', KEY.cancelled(root), id)
  return mark and is_about(mark, redis.call('HGET', KEY.task(id), TASK.submitted_at)) and mark
end

local function run_mark(root, id)
  local name, key = split(id)
  local mark = redis.call('HGET', KEY.cancelled(root), encode_target('run', name))
  if not mark then return false end
  local run = HMGET(KEY.run(name), RUN.submitted_at, RUN.total)
  -- A standalone task or a replayed dead letter may have the id of a deleted run.
  local submitted_at = run.submitted_at or redis.call('HGET', KEY.task(id), TASK.submitted_at)
  if not is_about(mark, submitted_at) then return false end
  -- Tasks that were added to the run later are new work.
  local _, size = decode_mark(mark)
  local added = (tonumber(run.total) or 0) - size
  if added > 0 and redis.call('LPOS', KEY.members(name), key, 'RANK', -1, 'MAXLEN', added) then return false end
  return mark
end

-- The body is missing if the task is deleted or in another partition. The id then decides (rules/of-workflow.ts).
local function is_compensation(id)
  if not string.find(id, '%.undo%-%d+$') and not string.find(id, '%..*%-undo%-%d+$') then return false end
  local body = redis.call('GET', KEY.body(id))
  return not body or string.find(body, '"parameters":{"$undo":"', 1, true) ~= nil
end

local function marks_at(root, id)
  local name = root .. ' ' .. id
  if not known[name] then
    local is_undo = is_compensation(id)
    known[name] = {
      own = own_mark(root, id),
      run = not is_undo and run_mark(root, id),
      is_undo = is_undo,
      shared_with = redis.call('HGET', KEY.task(id), TASK.shared_with),
    }
  end
  return known[name]
end

-- Whether `mark` is set, and none of the tasks `ids` is exempt from it. `root`: their own root.
local function applies(mark, root, ids)
  if not mark then return false end
  local fields, prefix = {}, top(mark) .. '>'
  for i, id in ipairs(ids) do
    fields[i] = prefix .. id
  end
  for _, exemption in ipairs(redis.call('HMGET', KEY.cancelled(root), unpack(fields))) do
    if exemption and time_of(exemption) >= time_of(mark) then return false end
  end
  return true
end

-- -> the mark of the task's run, if that applies to it | false
local function of_run(root, id)
  local mark = marks_at(root, id).run
  return applies(mark, root, { id }) and mark
end

-- A task records its parent and at most 64 more ancestors. Their records supply the rest.
local MAX_PATH, MAX_EXTENSIONS = 65, 16

local covering

-- Whether another submitter of a task, whose own tree is not cancelled, relies on it.
local function is_relied_on(at)
  local submitters = at.shared_with
  if submitters then
    -- Also ends the search if tasks have submitted each other.
    at.shared_with = false
    for other in string.gmatch(submitters, '%S+') do
      local root = redis.call('HGET', KEY.task(other), TASK.root) or split(other)
      at.is_relied_on = at.is_relied_on or other == '*' or not covering(root, other)
    end
  end
  return at.is_relied_on
end

-- Walks up `path` until it finds a mark, a compensation task, a task that another submitter relies on, or the task
-- `detached`. -> the mark | false
-- `own_root`: the root of the tasks, if it differs from that of the marks.
local function along(root, path, detached, own_root)
  local walked = {}
  for _ = 0, MAX_EXTENSIONS do
    local ids = {}
    for id in string.gmatch(path, '%S+') do
      ids[#ids + 1] = id
    end
    for i = #ids, 1, -1 do
      walked[#walked + 1] = ids[i]
      local at = marks_at(root, ids[i])
      if applies(at.own, own_root or root, walked) then return at.own end
      if applies(at.run, own_root or root, walked) then return at.run end
      if at.is_undo or ids[i] == detached or is_relied_on(at) then return false end
    end
    if #ids < MAX_PATH then break end
    local highest = HMGET(KEY.task(ids[1]), TASK.parent, TASK.ancestors)
    path = path_of(highest)
  end
  return false
end

-- -> the mark that covers a stored task | false
covering = function(root, id)
  local task = HMGET(KEY.task(id), TASK.parent, TASK.ancestors, TASK.detached, TASK.detached_ancestor, TASK.root)
  local own_root = task.root or split(id)
  return along(root, path_of(task) .. ' ' .. id, task.detached and id or task.detached_ancestor, own_root)
end

-- Whether a task is covered. If so, a sweep will end it, even if it was restored or revived after the last one.
local function stops(root, id)
  if not covering(root, id) then return false end
  request_sweep(root, 'LT')
  return true
end

-- Exempts a task from every mark that covers it. `root`: its own root.
local function exempt(root, id)
  local mark = covering(root, id)
  while mark do
    local field = top(mark) .. '>' .. id
    redis.call('HSET', KEY.cancelled(root), field, encode_mark(time_of(mark), 0, field, ''))
    mark = covering(root, id)
  end
end

return {
  request_sweep = request_sweep,
  along = along,
  covering = covering,
  of_run = of_run,
  stops = stops,
  exempt = exempt,
  add = add,
  top = top,
  time_of = time_of,
}
