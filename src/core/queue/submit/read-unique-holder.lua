-- Finds the other task that holds a unique key.
--
-- ARGV[4..5]: the id of the task that would claim the key, the digest of the key
-- Reply: the id of the holder | ''

-- @include core/queue/task/prelude

local id, unique = ARGV[4], ARGV[5]
local holder = redis.call('HGET', KEY.uniques, unique)
local ends = redis.call('ZSCORE', KEY.windows, unique)
if not holder or holder == id or (ends and tonumber(ends) <= now) then return '' end
return holder
