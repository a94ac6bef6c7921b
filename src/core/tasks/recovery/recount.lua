-- Corrects the counters and the state of a run, unless the run has changed since its tasks were counted.
--
-- ARGV[4..]:
--   run
--   total, done, failed: the stored counters that the caller saw
--   total, done, failed: the actual counts
-- Reply: "counted" | "moved": the run has changed

-- @include core/queue/task/prelude

local id, seen_total, seen_done, seen_failed, total, done, failed = unpack(ARGV, 4, 10)
local key = KEY.run(id)
local run = HMGET(key, RUN.state, RUN.total, RUN.done, RUN.failed, RUN.submitted_at)
if not run.state or run.state == 'open' then return 'moved' end
if run.total ~= seen_total or run.done ~= seen_done or run.failed ~= seen_failed then return 'moved' end
if redis.call('LLEN', KEY.members(id)) ~= tonumber(total) then return 'moved' end
redis.call('HSET', key, RUN.total, total, RUN.done, done, RUN.failed, failed)
redis.call('ZADD', KEY.runs, 'NX', run.submitted_at or now, id)
if tonumber(done) < tonumber(total) then
  mark_run_running(id)
elseif run.state == 'running' or not redis.call('ZSCORE', KEY.retention, id) then
  finish_run(id)
  flush_notices()
else
  redis.call('HSET', key, RUN.state, tonumber(failed) > 0 and 'failed' or 'completed')
end
return 'counted'
