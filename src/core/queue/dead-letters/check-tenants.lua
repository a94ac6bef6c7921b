-- Compares the recorded tenants with the index, which versions before 0.2 changed alone. Forgets the tenants of
-- dead letters that are gone.
--
-- ARGV[4..]: ids
-- Reply: {the ids of indexed dead letters whose tenant is not recorded}, the number of dead letters minus that of tenants

-- @include common

local unknown = {}
for i = 4, #ARGV do
  local id = ARGV[i]
  local died_at = recorded_tenant(id)
  if not (died_at and is_indexed(id, died_at)) then
    if MAY_WRITE then forget_tenant(id) end
    if redis.call('ZSCORE', KEY.letters, id) then unknown[#unknown + 1] = id end
  end
end
return { unknown, redis.call('ZCARD', KEY.letters) - redis.call('HLEN', KEY.letterTenants) }
