#!lua flags=no-writes
-- Reads a conversation without its turns.

-- @include common

return read_conversation(id)
