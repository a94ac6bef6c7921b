#!lua flags=no-writes
-- Reads turns, oldest first.
--
-- ARGV[4..]: 'open' | 'task', task | 'current' or 'all', the number after the last turn, limit

-- @include common

local which, numbers = ARGV[4], {}
if which == 'open' then
  numbers = redis.call('ZRANGE', OPEN, 0, -1)
elseif which == 'task' then
  numbers = { redis.call('HGET', STATE, '#' .. ARGV[5]) or nil }
elseif which == 'current' then
  local latest = redis.call('ZREVRANGEBYSCORE', CURRENT, '(' .. ARGV[5], '-inf', 'LIMIT', 0, ARGV[6])
  for i = #latest, 1, -1 do
    numbers[#numbers + 1] = latest[i]
  end
else
  local last = math.min(tonumber(redis.call('HGET', STATE, 'turns') or 0), ARGV[5] - 1)
  for number = math.max(1, last - ARGV[6] + 1), last do
    numbers[#numbers + 1] = number
  end
end
local turns = {}
for i, number in ipairs(numbers) do
  turns[i] = read_turn(number)
end
return turns
