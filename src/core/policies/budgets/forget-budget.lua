-- With PostgreSQL: deletes the budget and the costs of a tree whose tasks are gone. Included by the script that deletes
-- tasks. They stay until they expire if a process without PostgreSQL has charged the tree, as before an upgrade.
local function forget_budget(root)
  local budget, stored = {}, redis.call('HGETALL', KEY.budget(root))
  if #stored == 0 then return end
  for i = 1, #stored, 2 do
    budget[stored[i]] = stored[i + 1]
  end
  for field, amount in pairs(budget) do
    local unit = string.match(field, '^spent:(.+)$')
    if unit and budget['recorded:' .. unit] ~= amount then return end
  end
  redis.call(
    'UNLINK',
    KEY.budget(root),
    KEY.budgetReservations(root),
    KEY.taskCosts(root),
    KEY.spenders(root),
    KEY.spendingSteps(root)
  )
end
