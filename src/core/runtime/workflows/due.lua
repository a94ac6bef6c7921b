-- Claims the workflows that are due for a manager's check. A claimed workflow is not returned again for a minute.
--
-- ARGV[3]: maximum number of workflows
-- Reply: their ids

-- @include common

local ids = redis.call('ZRANGEBYSCORE', CHECKS, '-inf', now, 'LIMIT', 0, ARGV[3])
for _, id in ipairs(ids) do
  redis.call('ZADD', CHECKS, now + CHECK_MS, id)
end
return ids
