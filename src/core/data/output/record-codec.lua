-- The stored form of chunks and log lines.
--
-- A record is '<last> <count> <at> <number> <segment | ->\n<JSON>'. `last` is the position of its last item, and
-- `number` counts the log lines of a task. A merged record covers `count` positions, but has fewer items.

local function encode_record(last, count, at, number, segment, json)
  return last .. ' ' .. count .. ' ' .. at .. ' ' .. number .. ' ' .. segment .. '\n' .. json
end

-- -> last, count, number, segment
local function decode_record(record) return string.match(record, '^(%d+) (%d+) %d+ (%d+) (%S+)') end

-- A member of a tree's index.
local function encode_index_entry(last, id) return last .. ' ' .. id end
local function decode_index_entry(entry) return string.match(entry, '^(%d+) (.*)$') end

-- The last position of a record, or of its entry in the index.
local function position_of(member) return string.match(member, '^%d+') end
