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
  local task, number, text = ARGV[i], ARGV[i + 1], ARGV[i + 2]
  local name = 'w' .. namespace .. '\0' .. id .. '\0' .. task .. '\0' .. number
  redis.call(tonumber(number) < 0 and 'HSET' or 'HSETNX', STATE, name, text)
  redis.call('ZADD', NAMES, 0, name)
end
keep(thread, retention_ms)
return 1
