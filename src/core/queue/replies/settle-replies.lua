#!lua flags=allow-oom
-- Ends reservations of reserve-replies.lua. A request with another score has become due or been reserved since.
--
-- ARGV[4..], per request: task id, request, ms when the reservation ends, its count, ms until a retry | '': remove it,
-- why its delivery failed | ''
-- Reply: 0

-- @include core/queue/task/prelude

local replies = KEY.replies
for i = 4, #ARGV, 6 do
  local id, request, ends, tries, retry_ms, problem = unpack(ARGV, i, i + 5)
  local entry = id .. ' ' .. request
  local is_reserved = tonumber(redis.call('ZSCORE', replies, entry)) == ends + tries / 1024
  if is_reserved and retry_ms ~= '' then
    redis.call('ZADD', replies, now + retry_ms + tries / 1024, entry)
    if problem ~= '' then redis.call('HSET', KEY.failedReplies, entry, problem) end
  elseif is_reserved then
    redis.call('ZREM', replies, entry)
    redis.call('HDEL', KEY.failedReplies, entry)
    local key, field = owed_replies(id)
    local owed = id ~= '' and tonumber(redis.call('HGET', key, field)) or 0
    if owed > 0 then redis.call('HSET', key, field, owed - 1) end
  end
end
return 0
