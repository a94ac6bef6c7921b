-- Replaces the details of dead letters, or adds their missing entries. Skips those that are not indexed.
--
-- ARGV[4..], per dead letter: id, time of death in ms, JSON of the dead letter | '' to keep it, JSON of its entries

-- @include common

for i = 4, #ARGV, 4 do
  local id, died_at, json, entries = unpack(ARGV, i, i + 3)
  if is_indexed(id, died_at) then
    if json ~= '' then redis.call('HSET', KEY.letter, id, json) end
    set_entries(id, died_at, entries)
  end
end
