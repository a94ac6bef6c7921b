#!lua flags=no-writes
-- Checks commands against the ACL of the connection's user, without running them or adding to the ACL log.
--
-- ARGV: prefix of all keys, then per command: the number of its words, and the words
-- Reply: 1 | 0 for each command
local replies = {}
local i = 2
while ARGV[i] do
  local length = tonumber(ARGV[i])
  local words = { unpack(ARGV, i + 1, i + length) }
  replies[#replies + 1] = redis.acl_check_cmd(unpack(words)) and 1 or 0
  i = i + length + 1
end
return replies
