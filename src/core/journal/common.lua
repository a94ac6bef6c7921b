-- The prelude of the journal's scripts. keys.ts describes the keys.
--
-- ARGV[1..3], in every script: the keys of the journal, of its head, and of the kept decisions
local JOURNAL, HEAD, KEPT = ARGV[1], ARGV[2], ARGV[3]

-- `link`: an element of the reply of XRANGE. -> its JSON | {} if it is damaged
local function decoded(link)
  -- cjson rejects the escape of a lone surrogate.
  local is_json, value = pcall(cjson.decode, (string.gsub(link[2][2], '\\ud', '\\u0')))
  return is_json and type(value) == 'table' and value or {}
end

-- Removes the entries up to this one, and records that they are not missing.
local function trim_through(link)
  local ms, sequence = string.match(link[1], '^(%d+)-(%d+)$')
  redis.call('XTRIM', JOURNAL, 'MINID', ms .. '-' .. (sequence + 1))
  local number = tonumber(decoded(link).n)
  if number then redis.call('HSET', HEAD, 'trimmed', number) end
end
