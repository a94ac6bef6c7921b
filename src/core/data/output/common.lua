-- The prelude of the output scripts.

-- @include base/redis/digits
-- @include core/queue/task/ids
-- @include record-codec

-- Refuses the readers of a task or its tree that have not passed this position. `check_at`: when the sweep first
-- checks the root.
local function mark_gone(id, root, position, check_at)
  redis.call('HSET', KEY.outputState('chunks', id), OUTPUT.expired, position)
  local of_root = KEY.outputState('chunks', root)
  if tonumber(position) > (tonumber(redis.call('HGET', of_root, OUTPUT.tree_expired)) or 0) then
    redis.call('HSET', of_root, OUTPUT.tree_expired, position)
    redis.call('ZADD', KEY.outputDue, 'NX', check_at, 'chunks ' .. root)
  end
end

-- Deletes the oldest records of a task, and their index entries. -> the last position deleted | nil, and the count
local function delete_oldest(channel, id, root, count)
  local popped = redis.call('ZPOPMIN', KEY.outputRecords(channel, id), count)
  local entries, last = {}, nil
  for i = 1, #popped, 2 do
    last = position_of(popped[i])
    entries[#entries + 1] = encode_index_entry(last, id)
  end
  if last then redis.call('ZREM', KEY.outputIndex(channel, root), unpack(entries)) end
  return last, #entries
end
