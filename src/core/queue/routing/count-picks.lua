-- Counts the tasks in the lists of an agent (pick-lists.ts).
--
-- ARGV[4..]: agent, its instance | '', capabilities
-- Reply: 1 if a timer is overdue | 0, the number of tasks that the instance holds, then unless the lists are empty:
--   {started tasks by class}, {new tasks by class}

-- @include core/queue/task/prelude

-- A manager that is running has released a timer after this time. pick-lists.ts has the same value.
local OVERDUE_MS = 200

local agent, holder = unpack(ARGV, 4, 5)
local capabilities = { unpack(ARGV, 6) }
local is_overdue = #redis.call('ZRANGEBYSCORE', KEY.timers, '-inf', digits(now - OVERDUE_MS), 'LIMIT', '0', '1')

local started, new, is_any = { 0, 0, 0, 0 }, { 0, 0, 0, 0 }, false
for _, list in ipairs(lazy.lists.lists_of(holder, agent, capabilities)) do
  local key = KEY.pickList(list)
  local left = redis.call('ZCARD', key)
  is_any = is_any or left > 0
  for band = 0, 7 do
    local count = left > 0 and redis.call('ZCOUNT', key, band_range(band * BAND)) or 0
    local counts, position = band % 2 == 0 and started or new, math.floor(band / 2) + 1
    counts[position], left = counts[position] + count, left - count
  end
end
local held = redis.call('SCARD', KEY.held(holder))
return is_any and { is_overdue, held, started, new } or { is_overdue, held }
