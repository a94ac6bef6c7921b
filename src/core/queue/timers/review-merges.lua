#!lua flags=allow-oom
-- Deletes those of these aliases whose tasks are gone.
--
-- ARGV[4..]: aliases

-- @include core/queue/task/prelude
-- @include core/ports/archive/marks
-- @lazy core/queue/submit/merges

for i = 4, #ARGV do
  local alias = ARGV[i]
  lazy.merges.check(alias)
end
return 0
