#!lua flags=allow-oom
-- Adds an entry to the outbox, for a change that no script applies.
--
-- ARGV: key prefix, topic, JSON

-- @include outbox

local prefix, topic, json = unpack(ARGV, 1, 3)
add_to_outbox(prefix, topic, json)
return 1
