#!lua flags=allow-oom
-- Gives an unfinished task the outcome that PostgreSQL has recorded for it. Managers dispatch the tasks that this makes
-- ready.
--
-- ARGV[4..]; '' where unset:
--   id
--   state: "completed" | "dead" | "cancelled"
--   reason
--   output: JSON
--   field: "output" | "output_blob"
--   err: JSON
--   mark: JSON, if it is untrusted
--   death: which death of the task this is

-- @include core/queue/task/prelude
-- @lazy core/queue/waits/suspended
-- @lazy core/queue/task/untrusted/untrusted
-- @include core/queue/graph/finish-task

local id, state, reason, output, field, err, mark, death = unpack(ARGV, 4, 11)
local task = read_task(id)
if is_final(task.state) then return 0 end
if mark ~= '' then task.untrusted = lazy.untrusted.set(id, mark) or task.untrusted end
if death ~= '' then redis.call('HSET', KEY.task(id), TASK.deaths, death - 1) end
local ready, parents = {}, {}
end_task(id, state, reason, output ~= '' and output, err ~= '' and err, parents, task, field)
local _, budget = release_dependents(parents, BUDGET, ready, {})
policies.admit(budget, ready)
resume_waiters(ready)
flush_notices()
return 1
