#!lua flags=allow-oom
-- Deletes values that are stored with a task, and keeps the count of call records right (see once.lua).
--
-- ARGV[4..]: id, then the keys
-- Reply: 1
local CALL = '#call:'
local results = key_of('once', ARGV[4])
for i = 5, #ARGV do
  local was_call = redis.call('HDEL', results, ARGV[i]) == 1 and string.sub(ARGV[i], 1, #CALL) == CALL
  if was_call and redis.call('HINCRBY', results, CALL, -1) <= 0 then redis.call('HDEL', results, CALL) end
end
return 1
