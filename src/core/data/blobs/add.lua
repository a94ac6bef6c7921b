#!lua flags=allow-oom
-- Adds a blob to its tree. Runs when Redis is out of memory, because ending a task may depend on it.
--
-- ARGV[4..5]: root, key of the blob

-- @include common

local root, blob = ARGV[4], ARGV[5]
redis.call('SADD', KEY.blobs(root), blob)
write_tree(root, now)
