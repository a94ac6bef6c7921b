#!lua flags=no-writes
-- Finds workflows in a bounded part of the index, newest first.
--
-- ARGV[3..]: start of the range, as for ZRANGE BYLEX; maximum number to find; type | ''
-- Reply: {their ids}, the last entry examined if more may follow | ''

-- @include common

local MAX_EXAMINED = 1000
local from, limit, wanted = ARGV[3], tonumber(ARGV[4]), ARGV[5]
local count = wanted == '' and limit or MAX_EXAMINED
local places = redis.call('ZRANGE', KEY.workflows, from, '-', 'BYLEX', 'REV', 'LIMIT', 0, count)
local ids = {}
for _, place in ipairs(places) do
  local id = string.match(place, '^%d+ (.*)$')
  if wanted == '' or redis.call('HGET', KEY.workflow(id), WORKFLOW.type) == wanted then ids[#ids + 1] = id end
  if #ids == limit then return { ids, place } end
end
return { ids, #places == count and places[count] or '' }
