#!lua flags=allow-oom
-- Sets the share of new work that a release gets. Unless that is 0, the release becomes the newest.
--
-- ARGV[3..]: name, percent, note
-- Reply: 0

-- @include core/queue/registry/common
-- @include core/queue/routes/traits

local name, percent, note = unpack(ARGV, 3, 5)
local seen, rank = string.match(redis.call('HGET', RELEASES, name) or '', '^(%d+) (%d+)')
if percent ~= '0' or not rank then rank = next_rank() end
redis.call('HSET', RELEASES, name, table.concat({ seen or ms(now), rank, percent, note }, ' '))
announce('{"kind":"promoted","release":"' .. name .. '"}')
return 0
