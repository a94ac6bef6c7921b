-- Runs commands in order, and stops at the first that fails.
--
-- ARGV: prefix of all keys, then per command: the number of its words, and the words
-- Reply: the reply of each command
local replies = {}
local i = 2
while ARGV[i] do
  local last = i + ARGV[i]
  replies[#replies + 1] = redis.call(unpack(ARGV, i + 1, last))
  i = last + 1
end
return replies
