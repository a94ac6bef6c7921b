-- Takes the order key from a compensation task: see order.lua.
--
-- ARGV[4..]:
--   id
-- Reply: {the next task of the key, if it is ready now}

-- @include core/queue/task/prelude

local id = ARGV[4]
local ready = {}
lazy.order.give_up(id, ready)
return ready
