-- Ends an attempt whose task continues. Included by the scripts for verdicts and for lost agents.

-- @include core/queue/task/common

-- An attempt has ended, and either its task continues or its handler has not started (`has_run`).
-- `settlement`: see settle.lua; the verdict of a lost attempt is 'lose'.
-- @hook attempt_ended(id, task, settlement, has_run)

local function end_attempt(settlement, task, has_run)
  redis.call('SREM', KEY.held(task.holder), settlement.id)
  drop_timeout(settlement.id, task.timeout, task.deadline_at)
  policies.attempt_ended(settlement.id, task, settlement, has_run)
end
