-- Changes the status of an action after a decision or its execution. Allowed in a completed session too.
--
-- ARGV[6..]:
--   number
--   from: the expected status
--   to: the new status
--   part: "p": a decision | "e": the end of the execution
--   details: JSON with the actor and the reason
--   target: the target of a rejected action | ''
--   decision: JSON for the journal | ''
-- Reply: {"done", 1 if this call changed it | 0} | {"conflict", status} | {"missing"} | {"unknown"}

-- @include common
-- @include core/ledger/outbox

local number, from, to, part, details, target, decision = unpack(ARGV, 6, 12)
if redis.call('EXISTS', SESSION_KEY) == 0 then return { 'unknown' } end
local status = redis.call('HGET', ACTIONS, 's' .. number)
if not status then return { 'missing' } end
if status == to and redis.call('HGET', ACTIONS, part .. number) == details then return { 'done', 0 } end
if status ~= from then return { 'conflict', status } end
redis.call('HSET', ACTIONS, 's' .. number, to, part .. number, details)
if target ~= '' then redis.call('HSET', ACTIONS, 'r' .. target, 1) end
record_decision(decision)
keep()
return { 'done', 1 }
