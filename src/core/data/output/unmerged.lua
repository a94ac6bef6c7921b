#!lua flags=allow-oom
-- Takes tasks in which a step has ended, and reads their chunks that no merge has covered.
--
-- ARGV[2]: only records that are this old, in ms
-- Reply, for each task: id, version, and for each record its rank in the tree's index and the record

-- @include base/redis/clock
-- @include common

local MAX_TASKS, STEP = 20, 16
local records_left, bytes_left = 2000, 1048576
local now = math.floor(redis_time_us() / 1000)
local cutoff = now - ARGV[2]
local newest = digits(cutoff * 1000 + 999)

local replies = {}
for _, id in ipairs(redis.call('ZRANGEBYSCORE', KEY.outputUnmerged, '-inf', digits(cutoff), 'LIMIT', 0, MAX_TASKS)) do
  if records_left <= 0 or bytes_left <= 0 then break end
  redis.call('ZREM', KEY.outputUnmerged, id)
  local output = HMGET(KEY.outputState('chunks', id), OUTPUT.born, OUTPUT.root, OUTPUT.merged)
  if output.born then
    local key, index = KEY.outputRecords('chunks', id), KEY.outputIndex('chunks', output.root)
    local from = output.merged or digits(output.born * 1000 - 1)
    local reply = { id, output.born .. ' ' .. (output.merged or '') }
    local records
    repeat
      records = redis.call('ZRANGEBYSCORE', key, '(' .. from, newest, 'LIMIT', 0, STEP)
      for _, record in ipairs(records) do
        from = position_of(record)
        reply[#reply + 1] = redis.call('ZRANK', index, encode_index_entry(from, id)) or -1
        reply[#reply + 1] = record
        records_left, bytes_left = records_left - 1, bytes_left - #record
      end
    until #records < STEP or records_left <= 0 or bytes_left <= 0
    if #reply > 2 then replies[#replies + 1] = reply end
    if redis.call('ZCOUNT', key, '(' .. from, '+inf') > 0 then
      redis.call('ZADD', KEY.outputUnmerged, digits(#records == STEP and cutoff or now), id)
    end
  end
end
return replies
