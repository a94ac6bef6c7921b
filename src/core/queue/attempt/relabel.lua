-- Replaces the labels of a running task, in its message and its record, and indexes it by the new ones.
--
-- ARGV[4..]: id, token, SHA-1 of the stored body, the new body, JSON of the labels, JSON of the added names,
--   JSON of [name, value] of each changed label, their indexes as run-indexes.lua reads them
-- Reply: "stored" | "stale": the token is | "changed": the body has

-- @include core/queue/task/common
-- @include core/queue/task/run-indexes
-- @lazy core/queue/task/run-labels

local id, token, digest, body, labels, added, changed, indexes = unpack(ARGV, 4, 11)
local task = HMGET(KEY.task(id), TASK.state, TASK.token, TASK.resident, TASK.in_run, TASK.parent)
if not accepts_token(task, token) then return 'stale' end
if redis.sha1hex(redis.call('GET', KEY.body(id))) ~= digest then return 'changed' end
redis.call('SET', KEY.body(id), body)
redis.call('HSET', KEY.task(id), TASK.labels, labels, TASK.added_labels, added)
local run = task.in_run and split(id) or id
index_run(run, redis.call('ZSCORE', KEY.runs, run) or NOW, indexes)
if task.in_run and not task.parent then lazy.run_labels(run, cjson.decode(changed)) end
return 'stored'
