#!lua flags=no-writes
-- Checks that a blocked task is listed as a dependent of each task it waits for.
--
-- ARGV[4..]: id of the blocked task, maximum number of list entries to compare
-- ARGV[6..]: keys of its presumed dependencies
-- Reply, per key: {1 if the task still waits for it | 0, state of the dependency | '',
--   "listed" | "not" | "unsure": the list is longer than the maximum}

-- @include core/queue/task/common

local id, most = ARGV[4], tonumber(ARGV[5])
local run, own_key = split(id)
local open = KEY.open(id)
local answers = {}
for i = 6, #ARGV do
  local dependency = ARGV[i]
  local parent = join(run, dependency)
  local list, known = KEY.dependents(parent), 'not'
  for _, rule in ipairs({ 'f', 's', 'c' }) do
    if known == 'not' and redis.call('LPOS', list, encode_edge(rule, own_key), 'MAXLEN', most) then known = 'listed' end
  end
  if known == 'not' and redis.call('LLEN', list) > most then known = 'unsure' end
  local state = redis.call('HGET', KEY.task(parent), TASK.state) or ''
  answers[#answers + 1] = { redis.call('SISMEMBER', open, dependency), state, known }
end
return answers
