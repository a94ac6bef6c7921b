-- Checks the attempt on whose behalf a lock script runs.

-- Whether the attempt with this token has ended. `task_key` is '' for a task in another partition, which passes.
local function is_stale(task_key, token)
  if task_key == '' then return false end
  local task = HMGET(task_key, TASK.state, TASK.token, TASK.resident)
  return task.state ~= 'running' and not task.resident or task.token ~= token
end
