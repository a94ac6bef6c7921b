#!lua flags=allow-oom
-- Records that a task refers to subjects.
--
-- ARGV[1..]: prefix of all keys, '' (the clock of Redis), ms until a check, task, subjects
-- Reply: the number of subjects to which it did not refer before

-- @include base/redis/now
-- @include base/redis/digits

local check_ms, task = ARGV[3], ARGV[4]
local added = 0
for i = 5, #ARGV do
  local subject = ARGV[i]
  added = added + redis.call('ZADD', KEY.referrers(subject), 'NX', digits(now), task)
  redis.call('ZADD', KEY.referred, 'NX', digits(now + check_ms), subject)
end
return added
