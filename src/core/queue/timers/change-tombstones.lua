#!lua flags=allow-oom
-- Adds and removes tombstones (tombstones.lua).
--
-- ARGV[4..], one of:
--   "add", id, capability
--   "copies", ms until which the ingest queue counts as current
--   "queues", ms at which the queues were inspected, then per capability: its name, and its classes with messages
-- Reply: for "copies", the capabilities whose queues are worth inspecting | {}

-- @include core/queue/task/prelude
-- @lazy tombstones

local change = ARGV[4]
if change == 'add' then
  lazy.tombstones.add_unstored(ARGV[5], ARGV[6])
elseif change == 'copies' then
  lazy.tombstones.clear_copies(tonumber(ARGV[5]))
  return lazy.tombstones.due(now - RETENTION)
else
  for i = 6, #ARGV, 2 do
    lazy.tombstones.clear(ARGV[i], tonumber(ARGV[5]), ARGV[i + 1])
  end
end
return {}
