#!lua flags=no-writes
-- Reads the next conversations of a list, most recently changed first.
--
-- ARGV[4..]: the list, the position to continue after | '', how many

-- @include common

local after = ARGV[5] == '' and '+' or '(' .. ARGV[5]
local found = {}
for i, member in ipairs(redis.call('ZRANGE', list_key(ARGV[4]), after, '-', 'BYLEX', 'REV', 'LIMIT', 0, ARGV[6])) do
  found[i] = read_conversation(string.sub(member, 15))
end
return found
