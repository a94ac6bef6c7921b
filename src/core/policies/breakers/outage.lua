#!lua flags=allow-oom
-- Says whether the service of a breaker is in an outage (outage.ts).
--
-- ARGV[3..]; "" for an absent value:
--   name
--   failed_ms: the duration of a task's first failed call, which begins an outage
--   began_ago, ended_ago: as in report.lua, of a success that did not precede the latest failure in its process
-- Reply: 1 if there is an outage | 0, ms now

-- @include common

local name, failed_ms, began_ago, ended_ago = ARGV[3], tonumber(ARGV[4]), tonumber(ARGV[5]), tonumber(ARGV[6])
if failed_ms then begin_outage(name, failed_ms) end
if began_ago then end_outage(name, began_ago, ended_ago - TOGETHER_MS) end
return { redis.call('PEXPIRE', KEY.breakerOutage(name), digits(OUTAGE_TTL_MS)), digits(now) }
