#!lua flags=allow-oom
-- Adds an event to the outbox, if a durable queue receives it (owed-events.ts).
--
-- ARGV[4..]: the id of the task that it concerns | '', the name of the event, its entry
-- Reply: 1 if a manager publishes it | 0

-- @include core/queue/task/prelude

local id, event, entry = unpack(ARGV, 4, 6)
if not has_durable_reader(event) then return 0 end
add_reply(redis.call('EXISTS', KEY.task(id)) == 1 and id or '', entry, now)
return 1
