#!lua flags=allow-oom
-- Changes what only the budget of a tenant has.
--
-- ARGV[4..], one of:
--   "stop", round, ms when the period ends, the caller's time in ms
--   "renew"
--   "restore", period, amounts as JSON, the value for `checked`
--   "forget"
-- Reply: "changed" | "unchanged", {all fields and values}, the tenant's record

-- @include core/ports/archive/marks
-- @include budget-common

local change, stopped = ARGV[4], KEY.stoppedTenants

if change == 'stop' then
  local round, ends, now = unpack(ARGV, 5, 7)
  if tonumber(round) ~= number('round') or tonumber(ends) <= number('stopped') then return reply('unchanged') end
  set('stopped', ends)
  redis.call('ZREMRANGEBYSCORE', stopped, '-inf', now)
  redis.call('ZADD', stopped, ends, tenant)
  redis.call('PEXPIRE', stopped, IDLE_MS)
  return reply('changed')
end

if change == 'restore' then
  local period, amounts, checked = ARGV[5], ARGV[6], ARGV[7]
  local outcome = 'unchanged'
  for unit, amount in pairs(cjson.decode(amounts)) do
    local field = 'used:' .. period .. ':' .. unit
    -- The two sums may differ in their last digit.
    if amount > number(field) * (1 + 1e-12) then
      set(field, exact(amount))
      outcome = 'changed'
    end
  end
  set('checked', checked)
  return reply(outcome)
end

redis.call('ZREM', stopped, tenant)
if change == 'forget' then
  redis.call('UNLINK', key, reservations)
else
  set('stopped', nil)
  add('round', 1)
end
return reply('changed')
