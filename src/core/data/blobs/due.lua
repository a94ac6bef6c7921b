#!lua flags=no-writes
-- Lists the trees whose check is due.
--
-- ARGV[4]: maximum number of trees
-- Reply: {{root, when it was last in use}, ...}

-- @include common

local max_trees = ARGV[4]
local trees = {}
for i, root in ipairs(redis.call('ZRANGEBYSCORE', KEY.blobChecks, '-inf', now, 'LIMIT', 0, max_trees)) do
  trees[i] = { root, read_tree(root) or now }
end
return trees
