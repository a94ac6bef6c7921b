-- Starts a session, with the caller as its first participant.
--
-- ARGV[6..]: topic, context: JSON, digest of the start options, focus: JSON | '',
--   policy: JSON | '', tenant | ''
--   untrusted: JSON | ''
-- Reply: "started" | "repeated": the same caller already started it with the same options | "exists"

-- @include common

local topic, context, digest, focus, policy, tenant, untrusted = unpack(ARGV, 6, 12)
local session = HMGET(SESSION_KEY, SESSION.digest, SESSION.started_at)
if session.started_at then return session.digest == digest and 'repeated' or 'exists' end
redis.call(
  'HSET',
  SESSION_KEY,
  SESSION.topic,
  topic,
  SESSION.context,
  context,
  SESSION.version,
  1,
  SESSION.digest,
  digest,
  SESSION.started_by,
  who,
  SESSION.started_at,
  digits(now)
)
if policy ~= '' then redis.call('HSET', SESSION_KEY, SESSION.policy, policy) end
if tenant ~= '' then redis.call('HSET', SESSION_KEY, SESSION.tenant, tenant) end
if untrusted ~= '' then redis.call('HSET', SESSION_KEY, SESSION.untrusted, untrusted) end
add_participant(focus)
keep()
return 'started'
