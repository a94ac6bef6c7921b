#!lua flags=allow-oom
-- Brings a budget up to what PostgreSQL has recorded, after Redis has lost data. It never lowers an amount, so it is
-- safe to repeat, and to run while tasks spend.
--
-- ARGV[4..]: the recorded fields as JSON, then the charges of the tree as for record_cost()
-- Reply: "changed" if usage was missing | "unchanged", {all fields and values}

-- @include core/policies/costs/tree-costs
-- @include core/ports/archive/marks
-- @include budget-common

local recorded = cjson.decode(ARGV[4])
local function is_behind(field)
  -- The two sums may differ in their last digit.
  return not budget[field] or tonumber(recorded[field]) > number(field) * (1 + 1e-12)
end
if recorded.round and is_behind('round') then
  for _, field in ipairs({ 'refused', 'asker', 'offers' }) do
    set(field, recorded[field])
  end
end
local lacks_usage = false
for field, value in pairs(recorded) do
  if field == 'since' then
    set(field, value)
  elseif field ~= 'refused' and is_behind(field) then
    lacks_usage = lacks_usage or string.sub(field, 1, 6) == 'spent:'
    set(field, exact(tonumber(value)))
  end
end
if not lacks_usage then return reply('unchanged') end
redis.call('UNLINK', tree_cost_keys(root))
for i = 5, #ARGV do
  local charge = ARGV[i]
  add_to_tree(root, cjson.decode(charge))
end
return reply('changed')
