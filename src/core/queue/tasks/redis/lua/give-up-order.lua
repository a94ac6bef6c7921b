-- Takes the order key from a compensation task: see order.lua.
--
-- ARGV[4..]:
--   id
-- Reply: {the next task of the key, if it is ready now}

-- @include prelude

local ready = {}
order().give_up(ARGV[4], ready)
return ready
