#!lua flags=allow-oom
-- Archives idle threads, and deletes threads whose retention period has ended, unless a task still needs them.
--
-- ARGV[5]: maximum number of due threads | '' for a review
-- ARGV[6..], for a review: purge what ended before this ms | '', 1 for a dry run | 0, the threads
-- Reply: number of threads examined, ids of the archived threads, numbers of deleted and open threads

-- @include common

local before, is_dry = tonumber(ARGV[6] or ''), ARGV[7] == '1'
local max_threads, reviewed = ARGV[5], { unpack(ARGV, 8) }
local is_review = ARGV[8]
local ids = is_review and reviewed or redis.call('ZRANGEBYSCORE', KEY.threadTimes, '-inf', now, 'LIMIT', 0, max_threads)
local cutoff = before and before - 1 or now - RETENTION

local function delete(id, thread)
  if thread.status then
    local place = place_of(id, thread.opened_at)
    for _, who in ipairs(cjson.decode(thread.participants)) do
      redis.call('ZREM', KEY.threadsBy('agent', who), place)
      redis.call('ZREM', KEY.threadsUnread(who), place)
      redis.call('UNLINK', KEY.unread(id, who))
    end
    if thread.task then redis.call('ZREM', KEY.threadsBy('task', thread.task), place) end
    if thread.ticket then redis.call('ZREM', KEY.threadsBy('ticket', thread.ticket), place) end
    redis.call('ZREM', KEY.threads, place)
  end
  redis.call('UNLINK', KEY.thread(id), KEY.threadLog(id), KEY.threadReads(id), KEY.threadSends(id))
  redis.call('ZREM', KEY.threadTimes, id)
end

local NEEDED_CHECK_MS = math.min(RETENTION, IDLE_MS, 3600000)
local archived, deleted, open = {}, 0, 0
for _, id in ipairs(ids) do
  local key = KEY.thread(id)
  local thread =
    HMGET(key, THREAD.status, THREAD.participants, THREAD.task, THREAD.ticket, THREAD.opened_at, THREAD.ended_at)
  local is_needed = thread.status and redis.call('EXISTS', KEY.referrers('thread:' .. id)) == 1
  if thread.status == 'open' then
    open = open + 1
    if not is_review and is_needed then
      redis.call('ZADD', KEY.threadTimes, now + NEEDED_CHECK_MS, id)
    elseif not is_review then
      redis.call('HSET', key, THREAD.status, 'archived', THREAD.ended_at, now)
      redis.call('ZADD', KEY.threadTimes, now + RETENTION, id)
      archived[#archived + 1] = id
    end
  elseif thread.ended_at and tonumber(thread.ended_at) > cutoff then
    if not before then redis.call('ZADD', KEY.threadTimes, thread.ended_at + RETENTION, id) end
  elseif is_needed then
    if not before then redis.call('ZADD', KEY.threadTimes, now + NEEDED_CHECK_MS, id) end
  else
    if thread.status then deleted = deleted + 1 end
    if not is_dry then delete(id, thread) end
  end
end
return { #ids, archived, deleted, open }
