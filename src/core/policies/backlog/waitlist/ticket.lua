#!lua flags=allow-oom
-- Reads or changes the ticket of a waitlisted task; see store.ts.
--
-- ARGV[4..]: 'read' | 'drop' | 'remove' | 'add', the id of the task, the digest of its ticket,
--   for 'add' the waitlist and the state of the original ('' otherwise), then the waitlists that may have the ticket
-- Reply: the state of the original before the change | ''

-- @include core/queue/task/common

local change, id, digest, target, given = unpack(ARGV, 4, 8)

local function find()
  for i = 9, #ARGV do
    local list = ARGV[i]
    local original = redis.call('HGET', KEY.waitlist(list), digest)
    if original then return list, original end
  end
end

local function remove_from(list)
  redis.call('HDEL', KEY.waitlist(list), digest)
  if redis.call('EXISTS', KEY.waitlist(list)) == 0 then redis.call('SREM', KEY.waitlists, list) end
end

local is_write = change == 'add' or change == 'drop'
if is_write and redis.call('EXISTS', KEY.task(id)) == 1 then return '' end

local list, original = find()
if list and change == 'drop' then redis.call('HSET', KEY.waitlist(list), digest, 'dropped') end
if list and (change == 'remove' or change == 'add') then remove_from(list) end
if change == 'add' then
  redis.call('HSET', KEY.waitlist(target), digest, original or given)
  redis.call('SADD', KEY.waitlists, target)
end
return original or ''
