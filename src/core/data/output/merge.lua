#!lua flags=allow-oom
-- Replaces consecutive records of a task's chunks with merged ones.
--
-- ARGV[2..4]: id, the version that unmerged.lua returned, the last position that it read
-- Then for each merged record: its first and last position, how many records it replaces, the record
-- Reply: nothing

-- @include common

local id, version, up_to = unpack(ARGV, 2, 4)
local key = KEY.outputState('chunks', id)
local output = HMGET(key, OUTPUT.born, OUTPUT.root, OUTPUT.merged)
-- Another manager was faster, or the task was deleted.
if not output.born or output.born .. ' ' .. (output.merged or '') ~= version then return end
local records, index = KEY.outputRecords('chunks', id), KEY.outputIndex('chunks', output.root)
for i = 5, #ARGV, 4 do
  local first, last, replaces, record = unpack(ARGV, i, i + 3)
  local count = tonumber(replaces)
  -- Fewer: some have expired or were lost.
  if redis.call('ZCOUNT', records, first, last) == count and redis.call('ZCOUNT', index, first, last) == count then
    redis.call('ZREMRANGEBYSCORE', records, first, last)
    redis.call('ZREMRANGEBYSCORE', index, first, '(' .. last)
    redis.call('ZADD', records, last, record)
  end
end
redis.call('HSET', key, OUTPUT.merged, up_to)
