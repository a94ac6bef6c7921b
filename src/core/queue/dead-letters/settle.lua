-- Removes dead letters from the index and writes their tombstones.
--
-- ARGV[4]: "redriven" | "discarded"
-- ARGV[5..], per dead letter: id, time of death in ms
-- Reply, per dead letter: 1 if it was indexed | 0

-- @include core/queue/task/common
-- @include common

local settled = ARGV[4] == 'discarded' and KEY.discarded or KEY.redriven
local answers = {}
for i = 5, #ARGV, 2 do
  local id, died_at = unpack(ARGV, i, i + 1)
  local was_in = remove(id, died_at)
  redis.call('ZADD', settled, 'NX', now, id .. '@' .. died_at)
  answers[#answers + 1] = was_in and 1 or 0
end
redis.call('ZREMRANGEBYSCORE', settled, '-inf', now - REMEMBER_MS)
return answers
