#!lua flags=allow-oom
-- Marks a task or run as cancelled with its descendants.
--
-- ARGV[4..]: id; 1 if it names a run | 0; the requester
-- Reply: {"marked", root, mark} | {"unknown"}

-- @include core/queue/task/prelude
-- @include cancel-gate

local id, is_run, by = unpack(ARGV, 4, 6)
local top, first, size = id, id, 0
local total = is_run == '1' and redis.call('HGET', KEY.run(id), RUN.total)
-- A standalone task has no run hash.
if total then
  top, size = encode_target('run', id), total
  first = join(id, redis.call('LINDEX', KEY.members(id), 0) or '')
end
local task = HMGET(KEY.task(first), TASK.state, TASK.root)
if not task.state or is_open(first) then return { 'unknown' } end
local root = task.root or split(first)
return { 'marked', root, lazy.cancel_marks.add(root, top, size, by) }
