-- The prelude of the output scripts. ARGV[1] is the prefix of all keys.
--
-- A record is '<last> <count> <at> <number> <segment | ->\n<JSON>'. `last` is the position of its last item, and
-- `number` counts the log lines of a task. A merged record covers `count` positions, but has fewer items.
local PREFIX = ARGV[1]
local DUE = PREFIX .. ':once:#due'
local UNMERGED = PREFIX .. ':once:#unmerged'

local function digits(number) return string.format('%.0f', number) end

local function run_of(id) return string.match(id, '^[^.]*') end

local function task_key(id)
  local run = run_of(id)
  return PREFIX .. ':task:{' .. run .. '}' .. (run == id and '' or ':' .. string.sub(id, #run + 2))
end

local function records_key(channel, id) return PREFIX .. ':once:#records:' .. channel .. ':' .. id end
local function state_key(channel, id) return PREFIX .. ':once:#output:' .. channel .. ':' .. id end
local function index_key(channel, root) return PREFIX .. ':once:#tree:' .. channel .. ':' .. root end

-- Refuses the readers of a task or its tree that have not passed this position. `check_at`: when the sweep first
-- checks the root.
local function mark_gone(id, root, position, check_at)
  redis.call('HSET', state_key('chunks', id), OUTPUT.expired, position)
  local of_root = state_key('chunks', root)
  if tonumber(position) > (tonumber(redis.call('HGET', of_root, OUTPUT.tree_expired)) or 0) then
    redis.call('HSET', of_root, OUTPUT.tree_expired, position)
    redis.call('ZADD', DUE, 'NX', check_at, 'chunks ' .. root)
  end
end

-- Deletes the oldest records of a task, and their index entries. -> the last position deleted | nil, and the count
local function delete_oldest(channel, id, root, count)
  local popped = redis.call('ZPOPMIN', records_key(channel, id), count)
  local entries, last = {}, nil
  for i = 1, #popped, 2 do
    last = string.match(popped[i], '^%d+')
    entries[#entries + 1] = last .. ' ' .. id
  end
  if last then redis.call('ZREM', index_key(channel, root), unpack(entries)) end
  return last, #entries
end
