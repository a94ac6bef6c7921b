-- Lets a task or run with `unique.replace` take the key from its predecessor. A lazy module.
--
-- Invariant: the script that stores the successor also marks the predecessor's tree as cancelled, and adds it to
-- KEY.replaced. While that hash exists, no task with the key becomes ready (`waits_for_replaced` in task/common.lua). A
-- sweep ends the tasks of the tree, and removes the entry once their code has returned (cancellation/replacement.ts).
-- The hash belongs to the key, so a third submission also waits for the first.

-- @include core/queue/graph/cancellation/cancel-gate

-- -> the holder of the key, or else its last holder with `replace` | false
local function latest(digest)
  return redis.call('HGET', KEY.uniques, digest) or redis.call('HGET', KEY.uniques, last_holder_key(digest))
end

-- `is_holder`: false for a last holder, whose id may have been used again. -> the root of the mark | nil
local function cancel(id, is_holder, digest, successor)
  local run = HMGET(KEY.run(id), RUN.state, RUN.unique, RUN.total, RUN.replaced_by)
  local is_run = run.unique == digest
  local first = is_run and join(id, redis.call('LINDEX', KEY.members(id), 0) or '') or id
  local task = HMGET(KEY.task(first), TASK.state, TASK.root, TASK.replaces, TASK.replaced_by)
  local work = is_run and run or task
  if not task.state or work.replaced_by or not is_holder and task.replaces ~= digest then return nil end
  local root = task.root or split(first)
  if work.state == 'completed' and redis.call('EXISTS', KEY.tree(root)) == 0 then return nil end
  local top = is_run and encode_target('run', id) or id
  has_marks[root] = true
  lazy.cancel_marks.add(root, top, is_run and run.total or 0, BY_REPLACEMENT .. successor)
  if is_run then
    redis.call('HSET', KEY.run(id), RUN.replaced_by, successor)
  else
    redis.call('HSET', KEY.task(id), TASK.replaced_by, successor)
  end
  redis.call('HSET', KEY.replaced(digest), top, root)
  redis.call('HSET', KEY.replacing, digest, redis.call('HGET', KEY.replacing, digest) or '')
  return root
end

-- Gives the key to `successor`. -> the roots of the new marks, as a set
local function take(digest, successor)
  local roots = {}
  for _, name in ipairs({ digest, last_holder_key(digest) }) do
    local id = redis.call('HGET', KEY.uniques, name)
    local root = id and id ~= successor and cancel(id, name == digest, digest, successor)
    if root then roots[root] = true end
  end
  redis.call('HSET', KEY.uniques, digest, successor)
  return roots
end

return { latest = latest, take = take }
