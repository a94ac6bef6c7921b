-- Replaces the context, if it still has the version that the caller knows.
--
-- ARGV[6..]: version, context: JSON, update: a unique id that deduplicates a resent command,
--   is_durable: 1 to recognize the id after later updates too | 0
-- Reply: {"done", 1 if the caller is a new participant | 0, the new version} | {"changed", 0, version}
--   | {"unknown"} | {"completed"} | {"full", "participants"}

-- @include common

local version, context, update, is_durable = unpack(ARGV, 6, 9)
local refused = refusal()
if refused then return refused end
local session = HMGET(SESSION_KEY, SESSION.version, SESSION.update)
if session.update == update then return { 'done', 0, tonumber(session.version) } end
local known = is_durable == '1' and redis.call('HGET', ACTIONS, 'u' .. update)
if known then return { 'done', 0, tonumber(known) } end
if session.version ~= version then return { 'changed', 0, tonumber(session.version) } end
if is_full() then return { 'full', 'participants' } end
redis.call('HSET', SESSION_KEY, SESSION.context, context, SESSION.update, update)
local new_version = redis.call('HINCRBY', SESSION_KEY, SESSION.version, 1)
if is_durable == '1' then redis.call('HSET', ACTIONS, 'u' .. update, new_version) end
local is_new = add_participant('')
keep()
return { 'done', is_new, new_version }
