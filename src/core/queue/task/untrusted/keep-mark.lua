-- Stores a mark in a field of a hash, by the rule of `strictest` in contract.ts. -> whether it was stored
local function keep_mark(key, field, mark)
  if redis.call('HSETNX', key, field, mark) == 1 then return true end
  local function is_read(one) return string.find(one, ',"read_by":"', 1, true) end
  if not is_read(mark) or is_read(redis.call('HGET', key, field)) then return false end
  redis.call('HSET', key, field, mark)
  return true
end
