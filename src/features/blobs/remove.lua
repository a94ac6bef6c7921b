#!lua flags=allow-oom
-- Removes deleted blobs, and the tree with its last blob.
--
-- ARGV[4..]: root, keys of the blobs
local root = ARGV[4]
for i = 5, #ARGV do redis.call('SREM', blobs_key(root), ARGV[i]) end
if redis.call('EXISTS', blobs_key(root)) == 0 then
  redis.call('HDEL', TREES, root)
  redis.call('ZREM', CHECKS, root)
end
