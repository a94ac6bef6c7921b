#!lua flags=allow-oom
-- Records the result of checking a tree.
--
-- ARGV[4..6]: root, 'used' | 'gone' | 'unknown', maximum number of keys in the reply
-- Reply: the keys of blobs to delete

-- @include common

local root, use, max_keys = ARGV[4], ARGV[5], ARGV[6]
-- Also ends the checks of a tree whose other keys were evicted or deleted, which would otherwise stay due forever.
if forget_if_empty(root) then return {} end
if redis.call('EXISTS', KEY.referrers('blobs:' .. root)) == 1 then use = 'used' end
local used_at, gone_at = read_tree(root)
used_at = used_at or now
local due_at = write_tree(root, use == 'used' and now or used_at, use == 'gone' and (gone_at or now) or nil)
return due_at <= now and redis.call('SRANDMEMBER', KEY.blobs(root), max_keys) or {}
