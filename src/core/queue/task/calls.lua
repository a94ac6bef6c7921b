-- For scripts whose calls are batched (`batched` in connection.ts), which share the cost of starting a script.
--
-- ARGV[4..], per call: the number of its arguments, then the arguments
-- -> what `act` returns for the arguments of each call
local function each_call(act)
  local replies, at = {}, 4
  while ARGV[at] do
    local given = {}
    for i = 1, tonumber(ARGV[at]) do
      given[i] = ARGV[at + i]
    end
    replies[#replies + 1] = act(given)
    at = at + #given + 1
  end
  return replies
end
