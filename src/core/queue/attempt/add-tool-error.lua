#!lua flags=allow-oom
-- Adds a line to the tool errors of a running task, which keeps the latest distinct ones.
--
-- ARGV[4..]: id, token, line
-- Reply: 1 | 0 if the token is stale

-- @include core/queue/task/prelude

local MAX_TOOL_ERRORS = 10
local id, token, line = unpack(ARGV, 4, 6)
local key = KEY.task(id)
local task = HMGET(key, TASK.state, TASK.token, TASK.resident, TASK.tool_errors)
if not accepts_token(task, token) then return 0 end
local lines = {}
for earlier in string.gmatch(task.tool_errors or '', '[^\n]+') do
  if earlier ~= line then lines[#lines + 1] = earlier end
end
lines[#lines + 1] = line
redis.call('HSET', key, TASK.tool_errors, table.concat(lines, '\n', math.max(1, #lines - MAX_TOOL_ERRORS + 1)))
return 1
