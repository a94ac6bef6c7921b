-- Decides whether this Redis takes new work; see memory.ts.

-- @include clock

local memory, is_lossy

-- `percent`: of maxmemory | '0': always reached | '': never reached
-- -> {"full", used bytes, maxmemory} if the memory has reached it
--  | {"full", used bytes, maxmemory, why} if a manager has found servers that would lose work
--  | {"full", used bytes, maxmemory, false, 1} from an embedded server | false
local function above_watermark(percent)
  if percent == '' then return false end
  if not memory then
    -- Read once per call, which takes about 10 microseconds.
    local info = redis.pcall('INFO', 'memory')
    local function bytes(field)
      local _, last = string.find(type(info) == 'string' and info or '', '\n' .. field .. ':', 1, true)
      return last and tonumber(string.match(info, '^%d+', last + 1)) or 0
    end
    local max = bytes('maxmemory')
    memory = { 'full', max > 0 and bytes('used_memory') - bytes('mem_not_counted_for_evict') or 0, max }
    if bytes('embedded') == 1 then
      memory[4], memory[5] = false, 1
    end
    if max == 0 then
      -- Redis hides the figures from scripts, or has no limit: use those that a manager has recorded, if any.
      local recorded = redis.call('GET', KEY.memory)
      local used, limit = string.match(recorded or '', '^(%d+) (%d+)$')
      if used then memory = { 'full', tonumber(used), tonumber(limit) } end
    end
    local lossy_until, why = unpack(redis.call('HMGET', KEY.epoch, EPOCH.lossy_until, EPOCH.lossy_cause))
    is_lossy = lossy_until and tonumber(lossy_until) * 1000 > redis_time_us()
    if is_lossy then memory[4] = why end
  end
  local _, used, max = unpack(memory)
  return (is_lossy or percent == '0' or max > 0 and used * 100 >= max * percent) and memory
end
