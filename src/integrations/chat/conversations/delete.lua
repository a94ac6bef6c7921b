#!lua flags=allow-oom
-- Deletes a conversation.
--
-- ARGV[4]: only if it has this revision | ''
-- -> 1 | 0 if nothing was deleted

-- @include common

if ARGV[4] ~= '' and redis.call('HGET', STATE, 'revision') ~= ARGV[4] then return 0 end
return delete(id)
