#!lua flags=allow-oom
-- Deletes expired threads, unless they belong to a task.
--
-- ARGV[5]: maximum number of due threads | '' for a review
-- ARGV[6..], for a review: 1 to change nothing | 0, the threads
-- Reply: {number of threads examined, {threads of tasks}}

-- @include common

local max_threads, dry_run, reviewed = ARGV[5], ARGV[6], { unpack(ARGV, 7) }
local function apply_policy(name)
  local due_at = redis.call('ZSCORE', KEY.graphs, name)
  if not due_at then return end
  -- Versions before 0.2 did not record their period.
  local written_at = math.min(now, due_at - (redis.call('HGET', KEY.graph(name), '#kept') or retention_ms))
  if written_at + retention_ms > now then
    keep(name, retention_ms, written_at)
  else
    delete(name)
  end
end

local of_tasks = {}
local due = dry_run and reviewed or redis.call('ZRANGEBYSCORE', KEY.graphs, '-inf', now, 'LIMIT', 0, max_threads)
for _, name in ipairs(due) do
  if redis.call('HEXISTS', KEY.graph(name), '#graph') == 1 then
    of_tasks[#of_tasks + 1] = name
  elseif dry_run ~= '1' then
    apply_policy(name)
  end
end
return { #due, of_tasks }
