#!lua flags=allow-oom
-- One step of replacing entries of a stream. Entries cannot be changed, so the stream is copied page by page, and the
-- copy then takes its place. One process copies at a time: two copies would undo each other's changes.
--
-- ARGV[2..5]: the keys of the stream, of the copy and of its lock; the token of the caller
-- ARGV[6..], one of:
--   "begin"
--   "copy", the last id that was copied, the last id to copy, then pairs of an id and the new value of its last field
--   "end", the last id that was copied
-- Reply: 1 | 0: another process has the lock
local stream, copy, lock, token, step, after, last = unpack(ARGV, 2, 8)
local LOCK_MS = 10000
if step == 'begin' then
  if not redis.call('SET', lock, token, 'NX', 'PX', LOCK_MS) then return 0 end
  redis.call('UNLINK', copy)
  return 1
end
if redis.call('GET', lock) ~= token then return 0 end

local replaced = {}
for i = 9, #ARGV, 2 do
  local entry_id, new_value = ARGV[i], ARGV[i + 1]
  replaced[entry_id] = new_value
end
for _, entry in ipairs(redis.call('XRANGE', stream, '(' .. after, last or '+')) do
  local id, fields = unpack(entry)
  fields[#fields] = replaced[id] or fields[#fields]
  redis.call('XADD', copy, id, unpack(fields))
end
if step == 'copy' then
  redis.call('PEXPIRE', lock, LOCK_MS)
  redis.call('PEXPIRE', copy, LOCK_MS + 1)
  return 1
end

-- The stream may have been trimmed in the meantime.
local oldest = redis.call('XRANGE', stream, '-', '+', 'COUNT', 1)[1]
if oldest then
  redis.call('XTRIM', copy, 'MINID', oldest[1])
  redis.call('RENAME', copy, stream)
  redis.call('PERSIST', stream)
end
redis.call('UNLINK', copy, lock)
return 1
