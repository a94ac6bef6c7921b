#!lua flags=no-writes
-- Checks commands against the ACL of the connection's user, without running them or adding to the ACL log.
--
-- ARGV: prefix of all keys, then per command: the number of its words, and the words
-- Reply: 1 | 0 for each command
local replies = {}
local i = 2
while ARGV[i] do
  local last = i + ARGV[i]
  replies[#replies + 1] = redis.acl_check_cmd(unpack(ARGV, i + 1, last)) and 1 or 0
  i = last + 1
end
return replies
