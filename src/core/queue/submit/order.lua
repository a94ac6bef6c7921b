-- Runs the tasks with one order key one at a time. A lazy module, used as lazy.order.join(...).
--
-- A key's queue holds exactly its unfinished tasks, by position, after a cancelled one in its grace period
-- (attempt/grace.lua). All but the first, the head, are blocked with '#order'
-- among their open waits. Positions come from one counter, so a task never precedes a task that it depends on.
--
-- A workflow that fails or is cancelled passes its key to its compensation task. That task has the position FIRST, so it
-- holds back the others. Only its replay waits, for a task that has had its turn meanwhile. That excludes its own replayed
-- workflow, which waits for it.

-- @include core/queue/task/common

local WAIT = '#order'
-- Must match MAX_PER_ORDER_KEY in rules/order.ts.
local MAX_TASKS = 10000
local FIRST = '-1'
-- After a head that keeps its turn, and before all other tasks.
local NEXT = '0.5'

local function head_of(key) return redis.call('ZRANGE', KEY.orderQueue(key), 0, 0)[1] end
local function is_last(id, key) return redis.call('ZRANGE', KEY.orderQueue(key), -1, -1)[1] == id end
local function state_of(id) return redis.call('HGET', KEY.task(id), TASK.state) end
local function is_gone(id, key) return is_final(state_of(id)) and not lazy.grace.is_stopping(id, key) end

-- No replayed task may precede this one.
local function keep_turn(id, key) redis.call('ZADD', KEY.orderQueue(key), 'XX', 0, id) end

local function has_room(key, tasks) return redis.call('ZCARD', KEY.orderQueue(key)) + tasks <= MAX_TASKS end

-- -> whether the task must wait for its turn
local function wait_unless_head(id, key)
  local is_head = head_of(key) == id
  redis.call(is_head and 'SREM' or 'SADD', KEY.open(id), WAIT)
  return not is_head
end

local function undoes(id, workflow)
  local body = redis.call('GET', KEY.body(id))
  return body and string.find(body, '"parameters":{"$undo":"' .. workflow .. '"', 1, true) ~= nil
end

-- Returns a reopened task to its original position. A head that is no longer blocked keeps its turn, by position 0.
local function rejoin(id, is_inherited)
  local task = HMGET(KEY.task(id), TASK.order_key, TASK.order_position)
  local queue, head = KEY.orderQueue(task.order_key), head_of(task.order_key)
  local state = head and state_of(head)
  local has_turn = head and not is_final(state) and state ~= 'blocked'
  if has_turn then redis.call('ZADD', queue, 0, head) end
  local waits = has_turn and task.order_position == FIRST and not is_inherited and head ~= id and not undoes(id, head)
  redis.call('ZADD', queue, waits and NEXT or task.order_position, id)
  if not wait_unless_head(id, task.order_key) and state == 'blocked' and wait_unless_head(head, task.order_key) then
    stop_asking(head, redis.call('HGET', KEY.task(head), TASK.approval))
  end
end

-- The keys from which this call removed tasks. The script must call `advance` before it returns.
local vacated = {}

local function leave(id, key)
  redis.call('ZREM', KEY.orderQueue(key), id)
  vacated[#vacated + 1] = key
end

local function give_turn(key, ready)
  local head = head_of(key)
  -- Format 1 ends a task without removing it.
  while head and is_gone(head, key) do
    redis.call('ZREM', KEY.orderQueue(key), head)
    head = head_of(key)
  end
  local open = head and KEY.open(head)
  if not head or is_final(state_of(head)) or redis.call('SREM', open, WAIT) == 0 then return end
  local task = read_task(head)
  if redis.call('EXISTS', open) == 0 then
    unblock(head, ready, task)
  elseif task.approval then
    ask_if_last(head, task.approval, now)
  end
end

-- Call before the blocked task `id` is released because `workflow` has ended without a result, and before `advance`.
local function inherit(id, workflow, key)
  if not undoes(id, workflow) then return false end
  redis.call('HSET', KEY.task(id), TASK.order_key, key, TASK.order_position, FIRST)
  rejoin(id, true)
  return true
end

-- A compensation task gives up its key for a task that it may need. Other tasks keep theirs.
local function give_up(id, ready)
  local task = HMGET(KEY.task(id), TASK.order_key, TASK.order_position)
  if task.order_position ~= FIRST then return end
  redis.call('ZREM', KEY.orderQueue(task.order_key), id)
  redis.call('HDEL', KEY.task(id), TASK.order_key, TASK.order_position)
  give_turn(task.order_key, ready)
end

-- Appends a new task. `lineage`: its ancestors, as cancel-gate.lua reads them. -> whether it must wait for its turn
local function join_queue(id, key, lineage)
  local head = lineage and lineage ~= '' and head_of(key)
  -- A manager dispatches the successor.
  if head and string.find(lineage .. ' ', ' ' .. head .. ' ', 1, true) then give_up(head, {}) end
  local position = redis.call('HINCRBY', KEY.orderCounter, 'last', 1)
  redis.call('ZADD', KEY.orderQueue(key), position, id)
  redis.call('HSET', KEY.task(id), TASK.order_position, position)
  return wait_unless_head(id, key)
end

-- Releases the new heads. Each ended task releases at most one, so no budget is needed.
local function advance(ready)
  for _, key in ipairs(vacated) do
    give_turn(key, ready)
  end
  vacated = {}
end

-- The tasks that stand for '#order' in a search for deadlocks: the head, and the predecessor, which leads to the rest.
local function awaited_by(id, key)
  local rank = redis.call('ZRANK', KEY.orderQueue(key), id) or 0
  if rank == 0 then return {} end
  return { head_of(key), rank > 1 and redis.call('ZRANGE', KEY.orderQueue(key), rank - 1, rank - 1)[1] or nil }
end

-- -> how the task violates the invariant above: see OrderFault in rules/order.ts | ''
local function fault_of(id, key, state)
  local rank = redis.call('ZRANK', KEY.orderQueue(key), id)
  if is_final(state) then return rank and is_gone(id, key) and 'left' or '' end
  if not rank then return 'missing' end
  if state ~= 'blocked' then return '' end
  local waits = redis.call('SISMEMBER', KEY.open(id), WAIT) == 1
  if not waits then return rank > 0 and 'early' or '' end
  return (rank == 0 or is_gone(head_of(key), key)) and 'stalled' or ''
end

-- -> whether there was a fault
local function repair(id, key, ready)
  local state = state_of(id)
  local fault = fault_of(id, key, state)
  if fault == 'left' then
    redis.call('ZREM', KEY.orderQueue(key), id)
  elseif fault == 'missing' and state ~= 'blocked' then
    redis.call('ZADD', KEY.orderQueue(key), 0, id)
  elseif fault == 'missing' then
    rejoin(id)
    -- give_turn releases only a task that waits.
    redis.call('SADD', KEY.open(id), WAIT)
  elseif fault == 'early' then
    wait_unless_head(id, key)
  end
  if fault ~= '' then give_turn(key, ready) end
  return fault ~= ''
end

return {
  has_room = has_room,
  is_last = is_last,
  wait_unless_head = wait_unless_head,
  join = join_queue,
  rejoin = rejoin,
  inherit = inherit,
  give_up = give_up,
  leave = leave,
  keep_turn = keep_turn,
  advance = advance,
  awaited_by = awaited_by,
  fault_of = fault_of,
  repair = repair,
}
