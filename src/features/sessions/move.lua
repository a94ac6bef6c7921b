#!lua
-- Changes the status of an action: a person decides about it, or an agent has carried it out. Also in a completed session.
--
-- ARGV[6..]:
--   number
--   from: the status that it must have
--   to: its new status
--   part: "p": a decision | "e": an end
--   details: JSON, who did it and why
--   target: of an action that is rejected | ''
-- Reply: {"done", 1 if this call changed it | 0} | {"conflict", status} | {"missing"} | {"unknown"}
local number, from, to, part, details, target = unpack(ARGV, 6, 11)
if redis.call('EXISTS', SESSION_KEY) == 0 then return { 'unknown' } end
local status = redis.call('HGET', ACTIONS, 's' .. number)
if not status then return { 'missing' } end
if status == to and redis.call('HGET', ACTIONS, part .. number) == details then return { 'done', 0 } end
if status ~= from then return { 'conflict', status } end
redis.call('HSET', ACTIONS, 's' .. number, to, part .. number, details)
if target ~= '' then redis.call('HSET', ACTIONS, 'r' .. target, 1) end
keep()
return { 'done', 1 }
