#!lua flags=allow-oom
-- Reads a value that changes whenever a held, task-owned ticket may have lost its lock other than by its expiry.
--
-- ARGV[3..]: key of the task, unless it is in another partition; token of its attempt
-- Reply: the current time in ms; the revision, unless the attempt has ended

-- @include common
-- @include locks
-- @include attempt

local task_key, token = ARGV[3], ARGV[4]
if is_stale(task_key, token) then return { digits(now) } end
read_recovery()
local fields =
  redis.call('HMGET', KEY.lockRecovery, RECOVERY.history, RECOVERY.interpreter, RECOVERY.number, RECOVERY.revoked)
for i = 1, #fields do
  fields[i] = fields[i] or ''
end
return { digits(now), table.concat(fields, ' ') }
