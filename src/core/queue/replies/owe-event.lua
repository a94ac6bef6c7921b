#!lua flags=allow-oom
-- Adds an event to the outbox, if a durable queue receives it (owed-events.ts).
--
-- ARGV[4..]: the id of the task that it concerns | '', the name of the event, its entry
-- Reply: 1 if a manager publishes it | 0: no such queue receives it, or the task has left Redis

-- @include core/queue/task/prelude

local id, event, entry = unpack(ARGV, 4, 6)
if not has_durable_reader(event) or id ~= '' and redis.call('EXISTS', KEY.task(id)) == 0 then return 0 end
add_reply(id, entry, now)
return 1
