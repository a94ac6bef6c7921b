#!lua flags=allow-oom
-- Adds an entry to the outbox, for a change that no script applies.
--
-- ARGV: key prefix, topic, JSON

-- @include outbox

local topic, json = unpack(ARGV, 2, 3)
add_to_outbox(topic, json)
return 1
