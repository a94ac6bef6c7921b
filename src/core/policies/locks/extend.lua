-- Changes the expiry of a lock that has a TTL.
--
-- ARGV[3..]: instance, ticket, ms from now
-- Reply: {current time in ms, expiry in ms | '' without a TTL}, or {} if the ticket does not hold the lock

-- @include common
-- @include locks

local instance, ticket, ms = unpack(ARGV, 3, 5)
local t = read_ticket(ticket)
if not t.token or t.instance ~= instance or t.forced then return {} end
if not t.ttl then return { digits(now), '' } end
-- Already expired, and about to be granted to the next waiter.
if tonumber(t.ends_at) <= now then return {} end
local ends_at = digits(now + ms)
redis.call('HSET', KEY.lockTicket(ticket), TICKET.ends_at, ends_at)
redis.call('ZADD', KEY.lockEnds, ends_at + EXPIRED_MS, ticket)
return { digits(now), ends_at }
