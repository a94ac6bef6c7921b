#!lua flags=allow-oom
-- Removes deleted blobs, and the tree with its last blob.
--
-- ARGV[4..]: root, keys of the blobs

-- @include common

local root = ARGV[4]
for i = 5, #ARGV do
  local blob = ARGV[i]
  redis.call('SREM', KEY.blobs(root), blob)
end
forget_if_empty(root)
