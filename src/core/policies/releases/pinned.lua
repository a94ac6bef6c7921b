-- Reads a page of the unfinished tasks of a release. Removes the entries of tasks that were deleted before they ended, or
-- that a version before 0.4 has ended.
--
-- ARGV[3..]: release, cursor, the size of a page
-- Reply: next cursor, {ids}, the number of all its tasks, {their capabilities}

-- @include core/registry/common
-- @include core/queue/task/ids

local release, cursor, size = unpack(ARGV, 3, 5)
local key, ids, capabilities = KEY.pinned(release), {}, {}
local page = redis.call('SSCAN', key, cursor, 'COUNT', size)
for _, id in ipairs(page[2]) do
  local task = HMGET(KEY.task(id), TASK.release, TASK.finished_at, TASK.capability)
  if task.release == release and not task.finished_at then
    ids[#ids + 1] = id
    capabilities[#ids] = task.capability
  else
    redis.pcall('SREM', key, id)
  end
end
return { page[1], ids, redis.call('SCARD', key), capabilities }
