-- Checks which entries of `approvals` are still awaiting approval, and removes the others: a handler may have resumed
-- after its approval expired.
--
-- ARGV[4..]: entries of `approvals`
-- Reply, per entry: 0 | {capability, JSON of [its labels, those of its run], risk of the task | '', tenant | '',
--   per approval that its handler waits for: key, risk as JSON | '', question as JSON | ''}

-- @include core/queue/task/prelude
-- @include core/tasks/control/open-approvals

local answers = {}
for i = 4, #ARGV do
  local entry = ARGV[i]
  local since, id = decode_approval(entry)
  local task = HMGET(KEY.task(id), TASK.state, TASK.capability, TASK.approval, TASK.risk, TASK.labels, TASK.tenant)
  local open, keys = KEY.open(id), {}
  local asks = tonumber(task.approval or '') == tonumber(since)
  if asks and task.state ~= 'blocked' then
    for _, name in ipairs(open_approvals(id, task.state, task.approval)) do
      local about = redis.call('HMGET', KEY.once(id), '#risk:' .. name, '#question:' .. name)
      keys[#keys + 1] = name
      keys[#keys + 1] = about[1] or ''
      keys[#keys + 1] = about[2] or ''
    end
    asks = #keys > 0
  elseif asks then
    asks = redis.call('SCARD', open) == 1 and redis.call('SISMEMBER', open, '#approval') == 1
  end
  if not asks and MAY_WRITE then
    if tonumber(task.approval or '') == tonumber(since) then stop_asking(id, since) end
    redis.call('ZREM', KEY.approvals, entry)
  end
  if asks and not is_open(id) then
    local run = split(id)
    local of_run = redis.call('HGET', KEY.run(run), RUN.labels) or '{}'
    local labels = '[' .. (task.labels or '{}') .. ',' .. of_run .. ']'
    answers[#answers + 1] = { task.capability, labels, task.risk or '', task.tenant or '', unpack(keys) }
  else
    answers[#answers + 1] = 0
  end
end
return answers
