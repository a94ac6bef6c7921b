#!lua flags=allow-oom
-- Ends the deferral (rules/outbox.ts) of the checks of some tasks of a group, if their messages are confirmed.
--
-- ARGV[4..]: a group of the backlog index, the position of the first task, the number of tasks
-- Reply: the number of checks that were deferred

-- @include groups

local group, from, limit = ARGV[4], tonumber(ARGV[5]), tonumber(ARGV[6])
local ids = redis.call('ZRANGE', KEY.backlogGroup(group), from, from + limit - 1)
if #ids == 0 then return 0 end
local index, count = KEY.ready((select(2, decode_group(group)))), 0
for i, stored in ipairs(redis.call('ZMSCORE', index, unpack(ids))) do
  local score = tonumber(stored) or 0
  if score > now + MAX_UNDEFERRED_MS and score % 1 > 0 then
    redis.call('ZADD', index, score - DEFERRED_MS, ids[i])
    count = count + 1
  end
end
return count
