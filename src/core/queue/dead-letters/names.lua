-- Finds dead letters by the ids of their tasks, runs and messages, and marks the runs that are linked.
--
-- A run is linked if other tasks may await or supersede its dead tasks. Only the dead letters of linked runs must be
-- read to group failures, so every script that creates such a relation calls link_letters().

local function name_digest(name) return string.sub(redis.sha1hex(name), 1, 12) end

local function has_letters(name)
  local digest = name_digest(name)
  return #redis.call('ZRANGE', KEY.letterNames, '[' .. digest .. ' ', '(' .. digest .. '!', 'BYLEX', 'LIMIT', 0, 1) > 0
end

local function link_letters(run)
  if has_letters(run) then redis.call('SADD', KEY.linkedRuns, run) end
end
