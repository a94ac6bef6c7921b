#!lua flags=allow-oom
-- Runs steps of moving trees out of Redis or into it. A step runs only while its process holds the tree's token.
--
-- ARGV[2]: JSON, a list of {root, token, commands}, optionally with
--   seals: the digest of survey(). Unless the tree has changed since, this step marks it as archived
--   leaving: the ids of the tasks that the commands delete
--   opens: the marks to remove, after which the tree is in Redis again
--   ends: true in the last step of either direction
-- Reply, per step: 1 if it has run | 0

-- @include core/ports/archive/marks
-- @include common
-- @include survey
-- @include base/redis/lazy
-- @lazy core/queue/timers/tombstones

local steps_json = ARGV[2]
local function run(step)
  local root = step.root
  if tonumber(redis.call('ZSCORE', KEY.archiveDue, root)) ~= tonumber(step.token) then return 0 end
  if step.seals then
    local tree = survey(root)
    if type(tree) == 'string' or tree.digest ~= step.seals then
      redis.call('ZADD', KEY.archiveDue, now, root)
      return 0
    end
    mark(root)
    for _, each in ipairs(tree.runs) do
      if each[1] ~= root then mark(each[1]) end
    end
  end
  -- The archive may delete a task while its message is still queued.
  for _, id in ipairs(step.leaving or {}) do
    lazy.tombstones.add(id)
  end
  for _, command in ipairs(step.commands) do
    redis.call(unpack(command))
  end
  if step.opens then
    for _, name in ipairs(step.opens) do
      unmark(name)
    end
    redis.call('HINCRBY', KEY.archived, '#restores', 1)
    redis.call('ZADD', KEY.archiveDue, now, root)
  elseif step.ends then
    redis.call('ZREM', KEY.archiveDue, root)
  end
  return 1
end

local answers = {}
for i, step in ipairs(cjson.decode(steps_json)) do
  answers[i] = run(step)
end
return answers
