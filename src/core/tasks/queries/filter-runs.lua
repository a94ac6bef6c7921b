#!lua flags=no-writes
-- Distinguishes runs from standalone tasks, which have no run record and no member list.
--
-- ARGV[4..]: ids from an index of runs
-- Reply: the ids that have a run record

-- @include core/queue/task/prelude

local found = {}
for i = 4, #ARGV do
  local run = ARGV[i]
  if redis.call('EXISTS', KEY.run(run)) == 1 then found[#found + 1] = run end
end
return found
