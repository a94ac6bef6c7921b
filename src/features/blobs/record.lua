#!lua flags=allow-oom
-- Records the result of checking a tree.
--
-- ARGV[4..6]: root, 'used' | 'gone' | 'unknown', maximum number of keys in the reply
-- Reply: the keys of blobs to delete
local root, use = ARGV[4], ARGV[5]
local used_at, gone_at = read_tree(root)
if not used_at then return {} end
local due_at = write_tree(root, use == 'used' and now or used_at, use == 'gone' and (gone_at or now) or nil)
return due_at <= now and redis.call('SRANDMEMBER', blobs_key(root), ARGV[6]) or {}
