#!lua flags=allow-oom
-- Deletes the chunks and log lines of tasks.
--
-- ARGV[2..]: task ids
-- Reply: how many of the tasks are dealt with

-- @include core/data/output/common

local STEP = 100
local records_left = 2000
for i = 2, #ARGV do
  local id = ARGV[i]
  for _, channel in ipairs({ 'chunks', 'logs' }) do
    local root = redis.call('HGET', KEY.outputState(channel, id), OUTPUT.root) or id
    repeat
      if records_left <= 0 then return i - 2 end
      local _, count = delete_oldest(channel, id, root, STEP)
      records_left = records_left - count
    until count < STEP
    redis.call('UNLINK', KEY.outputState(channel, id))
    redis.call('ZREM', KEY.outputDue, channel .. ' ' .. id)
  end
  redis.call('ZREM', KEY.outputUnmerged, id)
end
return #ARGV - 1
