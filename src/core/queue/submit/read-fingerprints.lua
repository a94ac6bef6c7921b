#!lua flags=no-writes
-- Reads the fingerprints of the published messages from which tasks were stored.
--
-- ARGV[4..]: the ids of the tasks
-- Reply: their fingerprints, separated by spaces; '' where a task has none. A string costs less than a list.

-- @include core/queue/task/ids

local fingerprints = {}
for i = 4, #ARGV do
  fingerprints[i - 3] = redis.call('HGET', KEY.task(ARGV[i]), TASK.fingerprint) or ''
end
return table.concat(fingerprints, ' ')
