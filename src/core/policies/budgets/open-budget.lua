-- Sets the limits of a root, as BudgetStore.open describes. Included by budget.lua and to the script that fires a
-- schedule. `terms_json` is the JSON of BudgetTerms.
local function open_budget(root, terms_json)
  local terms = cjson.decode(terms_json)
  local key = KEY.budget(root)
  local is_new, stored = true, redis.call('HGETALL', key)
  for i = 1, #stored, 2 do
    is_new = is_new and string.sub(stored[i], 1, 5) ~= 'most:'
  end
  if is_new and terms.on_budget_spent == 'ask' then redis.call('HSET', key, 'asks', 1) end
  if is_new then redis.call('HSET', key, 'since', redis.call('TIME')[1] .. '000') end
  for unit, limit in pairs(terms.budget) do
    redis.call('HSETNX', key, 'most:' .. unit, string.format('%.15g', limit))
  end
  redis.call('PEXPIRE', key, 30 * 24 * 3600 * 1000)
end
