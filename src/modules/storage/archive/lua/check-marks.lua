#!lua flags=allow-oom
-- Restores the marks that Redis may have lost, a page of archived runs at a time.
--
-- ARGV[2..]: nothing, or
--   the time of the loss and the progress, from the previous reply
--   the progress after this page
--   pairs of a run and its root
-- Reply: the time of the last loss, and the last run that was checked since then | '': none | '*': all

-- @include core/ports/archive/marks
-- @include common

local loss, progress = mark_check()
if ARGV[2] ~= loss or ARGV[3] ~= progress then return { loss, progress } end
for i = 5, #ARGV, 2 do
  if is_marked(ARGV[i + 1]) or not is_in_redis(ARGV[i + 1]) then mark(ARGV[i]) end
end
redis.call('HSET', ARCHIVED, '#checked', loss .. ' ' .. ARGV[4])
return { loss, ARGV[4] }
