#!lua flags=allow-oom
-- Reads and writes the working copy of one kind of configuration. A file in kinds/ defines
--   kind.names() -> the names that may have a value
--   kind.read(name) -> its value, a string | false
--   kind.write(name, value | false)
-- An item and its base change together, so that a loss or restore of Redis takes both back to the same moment.
--
-- ARGV[4]: the key of a kind that is one hash
-- ARGV[5..]: the key of the bases, then one of
--   "names" -> {name, ...}, with duplicates
--   "read", names... -> per name: {value | '', its digest, base | '', µs of an unsaved change | ''}
--   "settle", key of the checks, turn, then per item: name, the digest and unsaved change that were read, revision,
--     "keep" | "restore", value | '' -> 1 | 0: an item has changed, or the turn is over
local bases, command = ARGV[5], ARGV[6]
local function digest_of(value) return redis.sha1hex(value or '') end

if command == 'names' then
  local names = kind.names()
  local stored = redis.call('HGETALL', bases)
  for i = 1, #stored, 2 do
    names[#names + 1] = string.sub(stored[i], 2)
  end
  return names
end

if command == 'read' then
  local items = {}
  for i = 7, #ARGV do
    local name = ARGV[i]
    local value = kind.read(name)
    local base, changed_at = unpack(redis.call('HMGET', bases, '=' .. name, '!' .. name))
    items[#items + 1] = { value or '', digest_of(value), base or '', changed_at or '' }
  end
  return items
end

local checks, turn = ARGV[7], ARGV[8]
if redis.call('HGET', checks, '#turn') ~= turn then return 0 end
local is_complete = 1
for i = 9, #ARGV, 6 do
  local name, digest, changed_at, revision, how, value = unpack(ARGV, i, i + 5)
  local is_same_change = (redis.call('HGET', bases, '!' .. name) or '') == changed_at
  if how == 'restore' and not (is_same_change and digest_of(kind.read(name)) == digest) then
    is_complete = 0
  else
    if how == 'restore' then
      kind.write(name, value ~= '' and value)
      digest = digest_of(kind.read(name))
    end
    redis.call('HSET', bases, '=' .. name, revision .. ' ' .. digest)
    if is_same_change then redis.call('HDEL', bases, '!' .. name) end
  end
end
return is_complete
