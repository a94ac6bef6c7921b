#!lua flags=allow-oom
-- Adds an entry to the outbox, for a change that no script applies.
--
-- ARGV: key prefix, topic, JSON

-- @include outbox

add_to_outbox(unpack(ARGV, 1, 3))
return 1
