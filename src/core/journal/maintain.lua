#!lua flags=allow-oom
-- The journal's operations other than appending.
--
-- ARGV[4..], one of:
--   "may-read": whether this Redis user has access to the entries
--   "copied", id: PostgreSQL has the entries up to this one
--   "expire", ms, limit: removes up to `limit` entries from before this time; 1 means that more may remain
-- Reply: 1 | 0

-- @include common

local operation, subject, limit = unpack(ARGV, 4, 6)
if operation == 'may-read' then return redis.acl_check_cmd('XLEN', JOURNAL) and 1 or 0 end
if operation == 'copied' then
  if #redis.call('XRANGE', JOURNAL, subject, subject) == 1 then redis.call('HSET', HEAD, 'copied', subject) end
  return 1
end
local before = '(' .. subject .. '-0'
local kept = #redis.call('XRANGE', KEPT, '-', before, 'COUNT', limit)
if kept > 0 then redis.call('XTRIM', KEPT, 'MAXLEN', redis.call('XLEN', KEPT) - kept) end
local old = redis.call('XRANGE', JOURNAL, '-', before, 'COUNT', limit)
if #old > 0 then trim_through(old[#old]) end
return math.max(kept, #old) == tonumber(limit) and 1 or 0
