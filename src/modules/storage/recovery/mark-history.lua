#!lua flags=allow-oom
-- Records the latest entry of a task's history, unless the task has a later one or is not stored.
--
-- ARGV[2..]: the key of the task, the position of the entry, its digest
-- Reply: the mark that the task had | nil
local key, length, digest = unpack(ARGV, 2, 4)
local task = HMGET(key, TASK.state, TASK.history_mark)
if task.state and tonumber(string.match(task.history_mark or '0', '^%d+')) < tonumber(length) then
  redis.call('HSET', key, TASK.history_mark, length .. ' ' .. digest)
end
return task.history_mark
