-- Reads dead letters from the index, and removes those that can no longer be replayed.
--
-- ARGV[4..]: ids, at least one
-- Reply: {per id: {its JSON | '', its tenant | '', 1 if it lacks its entries | 0}}, 1 if other entries are wrong | 0

-- @include common

local ids = { unpack(ARGV, 4) }
local texts = redis.call('HMGET', KEY.letter, unpack(ids))
local scores = redis.call('ZMSCORE', KEY.letters, unpack(ids))
local tenants = redis.call('HMGET', KEY.letterTenants, unpack(ids))
local entries = redis.call('HMGET', KEY.letterEntries, unpack(ids))

local answers, added = {}, 0
for i, id in ipairs(ids) do
  local json = texts[i]
  -- A score may be formatted as 1.7e12, but tombstones use plain digits.
  local died_at = scores[i] and string.format('%.0f', tonumber(scores[i]))
  local has_entries = entries[i] and string.match(entries[i], '^{"died_at":(%-?%d+),') == died_at
  if MAY_WRITE and entries[i] and not has_entries then remove_entries(id) end
  if json and died_at then
    -- Muster writes these two fields first. Decoding the entire JSON would take ten times as long.
    local task, death = string.match(json, '^{"task":"([^"]*)","death":(%d+),')
    if not is_valid(id, died_at, task or '', death or '0') then
      if MAY_WRITE then remove(id, died_at) end
      json = false
    end
  end
  local lacks_entries = MAY_WRITE and json and died_at and not has_entries
  if lacks_entries then added = added + 1 end
  local recorded_at, tenant = string.match(tenants[i] or '', '^(%d+) (.*)$')
  answers[i] = { json or '', recorded_at == died_at and tenant or '', lacks_entries and 1 or 0 }
end
local differs = MAY_WRITE and redis.call('ZCARD', KEY.letters) ~= redis.call('HLEN', KEY.letterEntries) + added
return { answers, differs and 1 or 0 }
