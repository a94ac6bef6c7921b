#!lua flags=allow-oom
-- Removes referrers of a subject. If others remain, it is due again, since they may not have been read yet.
--
-- ARGV[1..]: prefix of all keys, subject, tasks
-- Reply: 1 if it has no referrers left | 0
local subject, tasks = ARGV[2], { unpack(ARGV, 3) }
local referrers = KEY.referrers(subject)
if #tasks > 0 then redis.call('ZREM', referrers, unpack(tasks)) end
if redis.call('EXISTS', referrers) == 1 then
  redis.call('ZADD', KEY.referred, 0, subject)
  return 0
end
redis.call('ZREM', KEY.referred, subject)
return 1
