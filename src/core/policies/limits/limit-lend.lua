#!lua flags=allow-oom
-- A handler begins or ends a wait for other tasks: see limits/lending.lua.
--
-- ARGV[4..]: id; the token of the attempt; "lend" | "take_back"; the ids that the handler waits for
-- Reply: 0 if the handler must ask for its slots again | 1, {tasks that are now ready}

-- @include core/queue/task/prelude

local id, token, what = unpack(ARGV, 4, 6)
local task, ready, is_done = read_task(id), {}, true
if task.state == 'running' and task.token == token and task.limit then
  if what == 'lend' then
    local awaited = { unpack(ARGV, 7) }
    lazy.limits.lend(id, task, awaited)
  else
    is_done = lazy.limits.take_back(id, task)
  end
  policies.admit(BUDGET, ready)
  flush_notices()
end
return { is_done and 1 or 0, ready }
