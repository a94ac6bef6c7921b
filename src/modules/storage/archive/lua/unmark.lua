#!lua flags=allow-oom
-- Records that something was deleted from the archive, so that processes drop their copies.
--
-- ARGV[2..]: the runs that were deleted

-- @include core/ports/archive/marks
-- @include common

for i = 2, #ARGV do
  unmark(ARGV[i])
end
return redis.call('HINCRBY', ARCHIVED, '#deletions', 1)
