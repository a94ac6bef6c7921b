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
  local id, capability = ARGV[5], ARGV[6]
  lazy.tombstones.add_unstored(id, capability)
elseif change == 'copies' then
  local valid_until = tonumber(ARGV[5])
  lazy.tombstones.clear_copies(valid_until)
  return lazy.tombstones.due(now - RETENTION)
else
  local at = tonumber(ARGV[5])
  for i = 6, #ARGV, 2 do
    local capability, busy = ARGV[i], ARGV[i + 1]
    lazy.tombstones.clear(capability, at, busy)
  end
end
return {}
