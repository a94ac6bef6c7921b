-- Stores the pending writes of a checkpoint.
--
-- ARGV[5..]:
--   token | ''
--   namespace
--   id of the checkpoint
--   task, number, text, task, number, text, ...
-- Reply: 1 | 0: a newer attempt owns the thread

-- @include common

local token, namespace, id = unpack(ARGV, 5, 7)
if is_stale(token) then return 0 end
for i = 8, #ARGV, 3 do
  local name = 'w' .. namespace .. '\0' .. id .. '\0' .. ARGV[i] .. '\0' .. ARGV[i + 1]
  redis.call(tonumber(ARGV[i + 1]) < 0 and 'HSET' or 'HSETNX', STATE, name, ARGV[i + 2])
  redis.call('ZADD', NAMES, 0, name)
end
keep(thread, retention_ms)
return 1
