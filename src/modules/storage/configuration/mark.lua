#!lua flags=allow-oom
-- Marks the beginning and end of a change, or of a turn. An end fails if Redis has lost the mark of the beginning.
--
-- ARGV[2..], one of:
--   "begin change", key of the change
--   "end change", key of the change, key of the bases, name -> µs | 0
--   "begin turn", key of the checks, turn -> µs
--   "end turn", key of the checks, turn, then per kind: its name, its revision -> µs | 0

-- @include base/redis/clock

local command, key = ARGV[2], ARGV[3]
local now_us = redis_time_us()
if command == 'begin change' then
  redis.call('SET', key, 1, 'PX', 60000)
elseif command == 'end change' then
  local bases, name = ARGV[4], ARGV[5]
  if redis.call('DEL', key) == 0 then return 0 end
  redis.call('HSET', bases, '!' .. name, string.format('%.0f', now_us))
elseif command == 'begin turn' then
  local turn = ARGV[4]
  redis.call('HSET', key, '#turn', turn)
else
  local turn = ARGV[4]
  if redis.call('HGET', key, '#turn') ~= turn then return 0 end
  redis.call('HDEL', key, '#turn')
  local now = string.format('%.0f ', math.floor(now_us / 1000))
  for i = 5, #ARGV, 2 do
    local kind, revision = ARGV[i], ARGV[i + 1]
    redis.call('HSET', key, kind, now .. revision)
  end
end
return now_us
