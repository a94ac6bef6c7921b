-- Resolves the open waits of a blocked task, for searches for deadlocks.

-- @include core/queue/task/common

-- -> the ids of the tasks that it waits for, and '#approval' if it needs one
local function blockers(id, open, order_key)
  local found = {}
  for _, key in ipairs(open) do
    if key == '#order' then
      for _, earlier in ipairs(lazy.order.awaited_by(id, order_key)) do
        found[#found + 1] = earlier
      end
    elseif key == '#replaced' then
      local awaited = redis.call('HGET', KEY.replacing, redis.call('HGET', KEY.task(id), TASK.replaces) or '')
      for _, entry in ipairs(awaited and {} or redis.call('LRANGE', KEY.after(id), 0, 99)) do
        awaited = awaited or redis.call('HGET', KEY.replacing, join(split(id), (select(2, decode_edge(entry)))))
      end
      found[#found + 1] = awaited ~= '' and awaited or key
    else
      found[#found + 1] = key == '#approval' and key or join(split(id), key)
    end
  end
  return found
end
