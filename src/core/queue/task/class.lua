-- Changes the priority class in the record and the body of a task.

-- @include common

local function store_class(id, task, class)
  local key, previous = KEY.task(id), task.priority
  task.priority = class
  redis.call('HSET', key, TASK.priority, class)
  task.submitted_priority = task.submitted_priority or previous
  redis.call('HSET', key, TASK.submitted_priority, task.submitted_priority)
  local body = redis.call('GET', KEY.body(id))
  if body then
    redis.call('SET', KEY.body(id), (string.gsub(body, PRIORITY_IN_BODY, '"priority":"P' .. class .. '"', 1)))
  end
end
