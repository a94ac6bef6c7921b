#!lua flags=allow-oom
-- Deletes a conversation.
--
-- ARGV[4]: only if it has this revision | ''
-- -> 1 | 0 if nothing was deleted

-- @include common

local revision = ARGV[4]
if revision ~= '' and redis.call('HGET', STATE, 'revision') ~= revision then return 0 end
return delete(id)
