#!lua flags=allow-oom
-- A manager's heartbeat. Each manager writes an increasing counter and remembers it, to detect that Redis has lost
-- recent writes.
--
-- ARGV[4..]:
--   manager
--   process: run_id of the Redis process | ''
--   last: the manager's last written value | '' on the first call
--   new: the value to write
-- Reply:
--   the epoch number, which increases with each detected loss
--   "" | "emptied" | "rewound": older data | "restarted": a new process; only one manager receives the cause
--   ms | '': this manager must redispatch the tasks whose messages the broker confirmed up to this time

-- @include core/queue/task/prelude

local manager, process, last, new = unpack(ARGV, 4, 7)
local pulse_key, epoch_key = KEY.pulse(manager), KEY.epoch
local HEARTBEAT_MS, HOLD_MS, SAME_MS, HEARTBEAT_TTL_MS = 1000, 5000, 10000, 3600000
local epoch = HMGET(
  epoch_key,
  EPOCH.number,
  EPOCH.redis_process,
  EPOCH.noticed_at,
  EPOCH.redispatch_until,
  EPOCH.taken_until,
  EPOCH.latest_time
)
if process == '' then process = epoch.redis_process or '' end
local cause = ''
-- Only a lower value indicates a loss. It may be higher if the response to the last call was lost.
if last ~= '' and tonumber(redis.call('GET', pulse_key) or -1) < tonumber(last) then
  cause = epoch.number and 'rewound' or 'emptied'
elseif epoch.redis_process and epoch.redis_process ~= process then
  cause = 'restarted'
end
-- Another manager has just detected the same loss.
local was_just_noticed = epoch.noticed_at and now - tonumber(epoch.noticed_at) < SAME_MS
if cause == 'rewound' and epoch.redis_process == process and was_just_noticed then cause = '' end
local number, latest_time = tonumber(epoch.number or 0), tonumber(epoch.latest_time or 0)
local redispatch_until, taken_until = epoch.redispatch_until, tonumber(epoch.taken_until or 0)
if cause ~= '' or not epoch.number then
  number = number + 1
  redis.call('HSET', epoch_key, EPOCH.number, number, EPOCH.redis_process, process)
end
-- A promoted replica's clock may lag the old primary's, so stored times may be in the future.
if cause ~= '' then
  redispatch_until, taken_until = latest_time > now and latest_time + HEARTBEAT_MS or now, 0
  redis.call(
    'HSET',
    epoch_key,
    EPOCH.noticed_at,
    redispatch_until,
    EPOCH.redispatch_until,
    redispatch_until,
    EPOCH.taken_until,
    0
  )
end
if cause == 'emptied' or cause == 'rewound' then redis.call('HSET', epoch_key, EPOCH.lost_at, now) end
if now > latest_time then redis.call('HSET', epoch_key, EPOCH.latest_time, now) end
-- Renewed with each call, so the key expires only after its manager is gone.
redis.call('SET', pulse_key, new, 'PX', HEARTBEAT_TTL_MS)
if not redispatch_until or taken_until > now then return { number, cause, '' } end
redis.call('HSET', epoch_key, EPOCH.taken_until, now + HOLD_MS)
return { number, cause, string.format('%.0f', redispatch_until) }
