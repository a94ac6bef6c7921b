#!lua flags=no-writes
-- Finds the tenant that all tasks of a run share. Only the tasks that its submission did not vouch for are read.
--
-- ARGV[4..], per run: its id, the number of its first tasks that are known to have the same tenant
-- Reply, per run: {tenant | '' if they share none, 0 | that number, if more tasks must be read}

-- @include core/queue/task/prelude

local answers, budget = {}, 2000
for i = 4, #ARGV, 2 do
  local run, known = ARGV[i], tonumber(ARGV[i + 1])
  local members = KEY.members(run)
  local function tenant_of(key) return redis.call('HGET', KEY.task(join(run, key)), TASK.tenant) end
  local tenant = tenant_of(redis.call('LRANGE', members, 0, 0)[1] or '')
  local keys = tenant and redis.call('LRANGE', members, known, known + budget) or {}
  local has_more = #keys > budget
  budget = math.max(0, budget - #keys)
  for _, key in ipairs(keys) do
    if tenant_of(key) ~= tenant then
      tenant = false
      break
    end
  end
  answers[#answers + 1] = { tenant or '', tenant and has_more and known + #keys or 0 }
end
return answers
