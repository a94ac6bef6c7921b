-- Writes the fields that change with every task: a limit's tokens, turns and invitations. Within write_after, a hash is
-- written once, at the end, so the module must read these fields from its own tables. The first file of the module
-- lazy.limits, see limits.lua.

-- @include core/queue/task/common

-- By Redis key and field: the value | false: delete the field
local unwritten = {}

local function write_hashes()
  local set, deleted = {}, {}
  for hash, fields in pairs(unwritten) do
    for field, value in pairs(fields) do
      if value then
        collect(set, hash, field, value)
      else
        collect(deleted, hash, field)
      end
    end
  end
  unwritten = {}
  write_index('HSET', set)
  write_index('HDEL', deleted)
end

-- `fields`: as in `unwritten`.
local function change_hash(hash, fields)
  unwritten[hash] = unwritten[hash] or {}
  for field, value in pairs(fields) do
    unwritten[hash][field] = value
  end
  if not is_buffering then write_hashes() end
end

local function delete_hash(hash)
  unwritten[hash] = nil
  redis.call('DEL', hash)
end
