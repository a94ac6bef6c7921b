#!lua flags=no-writes
-- Reads a page of records for each of several readers.
--
-- ARGV[2..3]: the records and the bytes after which a page ends
-- Then for each reader: channel, id, root | '' for one task, the position after which to read, the lowest such position,
--   1 to ignore a gap | 0
-- Reply, for each reader: 'gone <position>' | 'unknown' | '<next> <1 if there is more>', and for each record a
--   line '<task> <dropped lines> <header>' and a line with its JSON

-- @include common

local MAX_RECORDS, MAX_BYTES = tonumber(ARGV[2]), tonumber(ARGV[3])
-- Records are fetched a few at a time, since each may be large.
local STEP = 16
-- Once a call has visited this many records, each remaining reader gets one step.
local budget = 2000
-- As in rules.ts. A reader holds an object for each item, so tiny items must not make a page long.
local ITEM_OVERHEAD = 32

local function is_under(top, id)
  local task = HMGET(KEY.task(id), TASK.ancestors, TASK.parent)
  for each in string.gmatch((task.ancestors or '') .. ' ' .. (task.parent or '') .. ' ' .. id, '%S+') do
    if each == top or split(each) == top then return true end
  end
  return false
end

local function read(channel, id, root, after, floor, ignores_gap)
  local is_tree, is_chunks = root ~= '', channel == 'chunks'
  local key = is_tree and KEY.outputIndex(channel, root) or KEY.outputRecords(channel, id)
  -- -> the task and the record of a member of `key`
  local function resolve(member)
    if not is_tree then return id, member end
    local last, task = decode_index_entry(member)
    return task, redis.call('ZRANGEBYSCORE', KEY.outputRecords(channel, task), last, last)[1]
  end
  local from = tonumber(after) > tonumber(floor) and after or floor
  if is_chunks then
    local field = is_tree and OUTPUT.tree_expired or OUTPUT.expired
    local expired = tonumber(redis.call('HGET', KEY.outputState(channel, is_tree and root or id), field)) or 0
    if ignores_gap == '1' then expired = 0 end
    if expired > tonumber(from) then return 'gone ' .. digits(expired) end
    if tonumber(after) > expired and redis.call('ZCOUNT', key, after, after) == 0 then
      local member = redis.call('ZRANGEBYSCORE', key, after, '+inf', 'LIMIT', 0, 1)[1]
      if not member then return 'unknown' end
      local _, record = resolve(member)
      if not record then return 'gone ' .. position_of(member) end
      local last, count = decode_record(record)
      if last - count >= tonumber(after) then return 'unknown' end
    end
  end

  local lines, next, visited, bytes = { '' }, after, 0, 0
  local wanted, kept, dropped = {}, {}, {}
  local function add(task, record)
    local _, _, number, segment = decode_record(record)
    local before = 0
    if not is_chunks then
      if not dropped[task] then
        local output = HMGET(KEY.outputState(channel, task), OUTPUT.live, OUTPUT.total)
        dropped[task] = (output.total or 0) - (output.live or 0)
      end
      if dropped[task] == number - 1 then before = dropped[task] end
    elseif segment ~= '!' then
      local name = task .. ' ' .. segment
      if kept[name] == nil then
        kept[name] = redis.call('HEXISTS', KEY.outputState(channel, task), 's' .. segment) == 1
      end
      if not kept[name] then return end
    end
    lines[#lines + 1] = task .. ' ' .. before .. ' ' .. record
  end
  local more
  repeat
    local members = redis.call('ZRANGEBYSCORE', key, '(' .. from, '+inf', 'LIMIT', 0, STEP)
    more = #members == STEP
    for _, member in ipairs(members) do
      if bytes >= MAX_BYTES then
        more = true
        break
      end
      local task, record = resolve(member)
      -- Deleted from outside, as by eviction. An error would also fail the other readers of this call.
      if not record and is_chunks then return 'gone ' .. position_of(member) end
      if wanted[task] == nil then wanted[task] = not is_tree or id == root or is_under(id, task) end
      if wanted[task] and record then add(task, record) end
      next = position_of(member)
      local size = record and #record + ITEM_OVERHEAD * select(2, decode_record(record)) or 0
      from, visited, bytes, budget = next, visited + 1, bytes + size, budget - 1
    end
  until not more or visited >= MAX_RECORDS or bytes >= MAX_BYTES or budget <= 0
  lines[1] = next .. (more and ' 1' or ' 0')
  return table.concat(lines, '\n')
end

local replies = {}
for at = 4, #ARGV, 6 do
  local channel, id, root, after, floor, ignores_gap = unpack(ARGV, at, at + 5)
  replies[#replies + 1] = read(channel, id, root, after, floor, ignores_gap)
end
return replies
