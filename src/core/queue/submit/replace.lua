-- Lets a task or run with `unique.replace` take the key from its predecessor. A lazy module.
--
-- Invariant: the script that stores the successor also marks the predecessor's tree as cancelled, and adds it to
-- KEY.replaced. While that hash exists, no task with the key becomes ready (`waits_for_replaced` in task/common.lua). A
-- sweep ends the tasks of the tree, and removes the entry once their code has returned (cancellation/replacement.ts).
-- The hash belongs to the key, so a third submission also waits for the first.
--
-- A key remembers its holders for longer than their records are retained, so that a repeat of one is never the newest.

-- @include core/queue/graph/cancellation/cancel-gate

-- -> the holder of the key, or else its last holder with `replace` | false
local function latest(digest)
  return redis.call('HGET', KEY.uniques, digest) or redis.call('HGET', KEY.uniques, last_holder_key(digest))
end

local MAX_HOLDERS, HOLDERS_MS = 400, 30 * 86400000

-- A digest, because the id may belong to an erased tenant.
local function entry_of(id) return string.sub(redis.sha1hex(id), 1, 15) .. ' ' end

-- For a submission whose submitter has chosen its id. The id of a child follows from that of its parent, which may be
-- used again, so children are not remembered.
local function remember(digest, id)
  local entry = entry_of(id)
  local entries = (redis.call('GET', KEY.holders(digest)) or '') .. entry
  redis.call('SET', KEY.holders(digest), string.sub(entries, -MAX_HOLDERS * #entry), 'PX', digits(HOLDERS_MS))
end

-- -> if `id` has held the key before, the work that stands for it: the latest holder, or else itself | nil
local function survivor_of(digest, id)
  local entries = redis.call('GET', KEY.holders(digest)) or ''
  if string.find(entries, entry_of(id), 1, true) then return latest(digest) or id end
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
  -- An operator may have completed or skipped a task whose handler is still running.
  local has_left_nothing = work.state == 'completed' and redis.call('EXISTS', KEY.tree(root)) == 0
  if has_left_nothing and not lazy.grace.tasks_and_runs()[id] then return nil end
  local top = is_run and encode_target('run', id) or id
  has_marks[root] = true
  lazy.cancel_marks.add(root, top, is_run and run.total or 0, BY_REPLACEMENT .. successor)
  if is_run then
    redis.call('HSET', KEY.run(id), RUN.replaced_by, successor)
  else
    redis.call('HSET', KEY.task(id), TASK.replaced_by, successor)
  end
  await_stop(digest, top, root)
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

return { latest = latest, remember = remember, survivor_of = survivor_of, take = take }
