#!lua flags=allow-oom
-- Takes, renews or releases the lease on a pass, and records its progress.
--
-- ARGV[2..]: pass, holder, the lease in ms | 0: release it, then fields and values to set
-- Reply: 1 | 0: another process holds the pass, or another pass has begun
local KEY, pass, holder, ms = ARGV[1] .. ':waiters:#recovery', ARGV[2], ARGV[3], ARGV[4]
local fields = { unpack(ARGV, 5) }
local seconds, micros = unpack(redis.call('TIME'))
local now = seconds * 1000 + math.floor(micros / 1000)
local current, held_by, held_until = unpack(redis.call('HMGET', KEY, 'pass', 'holder', 'held_until'))
if current ~= pass or held_by ~= holder and tonumber(held_until) > now then return 0 end
redis.call('HSET', KEY, 'holder', holder, 'held_until', string.format('%.0f', now + ms), unpack(fields))
return 1
