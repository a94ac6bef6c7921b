#!lua flags=allow-oom
-- Applies the policy to a session, or purges it.
--
-- ARGV[6..]: purge it if it was completed before this ms | '', 1 for a dry run | 0
-- Reply: "deleted" | "open" | "kept"

-- @include common

local before, is_dry = tonumber(ARGV[6]), ARGV[7] == '1'
local session = HMGET(SESSION_KEY, SESSION.changed_at, SESSION.completed_at)
local changed_at = tonumber(session.changed_at or '')
if before and changed_at then
  if not session.completed_at then return 'open' end
  if changed_at >= before or is_referred() then return 'kept' end
elseif changed_at and (changed_at + retention_ms > now or is_referred()) then
  expire_in(changed_at + retention_ms - now)
  return 'kept'
end
if not is_dry then
  redis.call('UNLINK', unpack(ALL))
  redis.call('ZREM', KEY.sessions, id)
  redis.call('ZREM', KEY.decidedSessions, id)
end
return changed_at and 'deleted' or 'kept'
