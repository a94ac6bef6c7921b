#!lua flags=allow-oom
-- Reads the oldest referrers of subjects, and schedules their next check.
--
-- ARGV[1..]: prefix of all keys, '' (the clock of Redis), ms until a check, the subjects | nothing: some that are due
-- Reply, per subject: {subject, {{task, ms since it referred}, ...}}

-- @include base/redis/now
-- @include base/redis/digits

local PAGE = 100
local check_ms, subjects = ARGV[3], { unpack(ARGV, 4) }
if #subjects == 0 then subjects = redis.call('ZRANGEBYSCORE', KEY.referred, '-inf', now, 'LIMIT', 0, PAGE) end
local found = {}
for i, subject in ipairs(subjects) do
  local stored, referrers = redis.call('ZRANGE', KEY.referrers(subject), 0, PAGE - 1, 'WITHSCORES'), {}
  for j = 1, #stored, 2 do
    referrers[#referrers + 1] = { stored[j], now - stored[j + 1] }
  end
  redis.call('ZADD', KEY.referred, 'XX', digits(now + check_ms), subject)
  found[i] = { subject, referrers }
end
return found
