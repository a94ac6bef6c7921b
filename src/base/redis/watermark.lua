-- Compares the memory of this Redis with a watermark; see memory.ts.
local memory

-- `percent`: of maxmemory | '0': always reached | '': never reached
-- -> {"full", used bytes, maxmemory} if the memory has reached it | false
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
    if max == 0 then
      -- Redis hides the figures from scripts, or has no limit: use those that a manager has recorded, if any.
      local recorded = redis.call('GET', KEY.memory)
      local used, limit = string.match(recorded or '', '^(%d+) (%d+)$')
      if used then memory = { 'full', tonumber(used), tonumber(limit) } end
    end
  end
  local _, used, max = unpack(memory)
  return (percent == '0' or max > 0 and used * 100 >= max * percent) and memory
end
