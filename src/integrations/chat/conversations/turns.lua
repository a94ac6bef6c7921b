#!lua flags=no-writes
-- Reads turns, oldest first.
--
-- ARGV[4..]: 'open' | 'task', task | 'current' or 'all', the number after the last turn, limit

-- @include common

local which, limit = ARGV[4], ARGV[6]
local numbers = {}
if which == 'open' then
  numbers = redis.call('ZRANGE', OPEN, 0, -1)
elseif which == 'task' then
  local task = ARGV[5]
  numbers = { redis.call('HGET', STATE, '#' .. task) or nil }
elseif which == 'current' then
  local before = ARGV[5]
  local latest = redis.call('ZREVRANGEBYSCORE', CURRENT, '(' .. before, '-inf', 'LIMIT', 0, limit)
  for i = #latest, 1, -1 do
    numbers[#numbers + 1] = latest[i]
  end
else
  local before = ARGV[5]
  local last = math.min(tonumber(redis.call('HGET', STATE, 'turns') or 0), before - 1)
  for number = math.max(1, last - limit + 1), last do
    numbers[#numbers + 1] = number
  end
end
local turns = {}
for i, number in ipairs(numbers) do
  turns[i] = read_turn(number)
end
return turns
