-- The prelude of the scripts of the blob index.
--
-- ARGV[1..3], common to all scripts:
--   key prefix
--   current time in ms (set only by tests) | '' to use the Redis clock
--   the time between two checks of a tree, in ms

-- @include base/redis/now

local INTERVAL = tonumber(ARGV[3])

-- -> when the tree was last in use | nil: it has no blobs, since when it is gone | nil
local function read_tree(root)
  local used_at, gone_at = string.match(redis.call('HGET', KEY.blobTrees, root) or '', '^(%d+) ?(%d*)$')
  return tonumber(used_at or ''), tonumber(gone_at or '')
end

-- -> the time of the next check
local function write_tree(root, used_at, gone_at)
  local due_at = (gone_at or now) + INTERVAL
  redis.call('HSET', KEY.blobTrees, root, string.format(gone_at and '%.0f %.0f' or '%.0f', used_at, gone_at))
  redis.call('ZADD', KEY.blobChecks, due_at, root)
  return due_at
end

-- -> whether the tree has no blobs
local function forget_if_empty(root)
  if redis.call('EXISTS', KEY.blobs(root)) == 1 then return false end
  redis.call('HDEL', KEY.blobTrees, root)
  redis.call('ZREM', KEY.blobChecks, root)
  return true
end
