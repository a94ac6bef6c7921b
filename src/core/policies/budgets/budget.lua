#!lua flags=allow-oom
-- Changes the limits of a budget, and its question for more.
--
-- ARGV[4..], one of:
--   "open", BudgetTerms as JSON, the round of an earlier budget that it replaces | ''
--   "raise", limits as JSON, the round whose question this answers | '', the decision as JSON | ''
--   "refuse", who refused and why, round
--   "ask", task, round, the finished asker that it replaces | '', offers as JSON | '': unchanged
-- Reply: "changed" | "unchanged", {all fields and values}

-- @include open-budget
-- @include core/ports/archive/marks
-- @include core/ledger/outbox
-- @include budget-common

local change, subject, round = ARGV[4], ARGV[5], ARGV[6]

if change == 'open' then
  if tonumber(round) == number('round') then
    redis.call('DEL', key, reservations)
    add('round', 1)
  end
  open_budget(root, subject)
  return reply('changed')
end

if round ~= '' and tonumber(round) ~= number('round') then return reply('unchanged') end

if change == 'ask' then
  local replaced, offers = ARGV[7], ARGV[8]
  if not budget.asks or budget.refused or budget.asker and budget.asker ~= subject and budget.asker ~= replaced then
    return reply('unchanged')
  end
  set('asker', subject)
  if offers ~= '' then set('offers', offers) end
  return reply('changed')
end

local is_decided = round ~= ''
if change == 'raise' then
  for unit, limit in pairs(cjson.decode(subject)) do
    if budget['most:' .. unit] and number('most:' .. unit) < tonumber(exact(limit)) then
      set('most:' .. unit, exact(limit))
      is_decided = true
    end
  end
end
if not is_decided then return reply('unchanged') end
add('round', 1)
set('refused', change == 'refuse' and subject or nil)
set('asked', budget.asker)
set('asker', nil)
set('offers', nil)
record_change()
if change == 'raise' then
  local decision = ARGV[7]
  record_decision(decision)
end
return reply('changed')
