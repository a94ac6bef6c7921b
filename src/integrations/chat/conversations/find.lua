#!lua flags=no-writes
-- Reads a conversation without its turns.
return read_conversation(id)
