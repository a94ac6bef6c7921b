-- Claims the workflows that are due for a manager's check. A claimed workflow is not returned again for a minute.
--
-- ARGV[3]: maximum number of workflows
-- Reply: their ids

-- @include common

local max_workflows = ARGV[3]
local ids = redis.call('ZRANGEBYSCORE', KEY.workflowChecks, '-inf', now, 'LIMIT', 0, max_workflows)
for _, id in ipairs(ids) do
  redis.call('ZADD', KEY.workflowChecks, now + CHECK_MS, id)
end
return ids
