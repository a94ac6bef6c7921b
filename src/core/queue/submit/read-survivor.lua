-- Finds the task into which a submission was merged.
--
-- ARGV[4]: the id of the submission
-- Reply: the id of that task | ''

-- @include core/queue/task/prelude
-- @include core/ports/archive/marks
-- @lazy merges

local id = ARGV[4]
if redis.call('EXISTS', KEY.task(id)) == 1 then return '' end
return lazy.merges.find(id) or ''
