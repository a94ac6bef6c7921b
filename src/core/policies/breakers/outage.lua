#!lua flags=allow-oom
-- Says whether the service of a breaker is in an outage (outage.ts). report.lua ends the outage.
--
-- ARGV[3..]: name; the duration in ms of a task's first failed call, which begins an outage | ""
-- Reply: 1 if there is an outage | 0, ms now

-- @include common

local name, failed_ms = ARGV[3], tonumber(ARGV[4])
if failed_ms then begin_outage(name, failed_ms) end
return { redis.call('PEXPIRE', KEY.breakerOutage(name), digits(OUTAGE_TTL_MS)), digits(now) }
