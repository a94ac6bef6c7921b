#!lua flags=no-writes
-- Returns a task's position in the wait queue of the limit at which it, or the head of its lane, waits.
--
-- ARGV[4]: id
-- Reply, or {} if the task is not waiting at a limit:
--   the limit
--   time (ms) at which it began waiting
--   number of its tenant's tasks ahead of it
--   number of waiting tenants in its class
--   number of tasks in more urgent classes
--   ms until the limit's next task fits | 0 if it does, or waits for a slot to be freed
--   number of ready tasks that precede it: on its route if it waits for its own agents, otherwise on all
--   1 if it waits for its own agents | 0
--   the oldest of those ready tasks | ''

-- @include core/queue/task/prelude

local MAX_TENANTS = 1000
local id = ARGV[4]
local task = read_task(id)
local head, behind = id, 0
if task.lane then
  behind = redis.call('ZRANK', KEY.lane(task.lane), id)
  if not behind then return {} end
  head = redis.call('ZRANGE', KEY.lane(task.lane), 0, 0)[1]
end
local first = read_task(head)
local limit = lazy.limits.queue_of(first)
if not limit then return {} end
local class, line = tonumber(task.priority), lazy.limits.line_of(head, limit, first)
local waiting = KEY.waiting(class, line, task.tenant or '')
local since = redis.call('ZSCORE', waiting, head)
if not since then return {} end
local urgent, invited, oldest, oldest_at = 0, 0, '', math.huge
for other = 0, class - 1 do
  for _, each in ipairs(lazy.limits.lines_of(limit, other)) do
    for _, name in ipairs(redis.call('ZRANGE', KEY.turns(other, each), 0, MAX_TENANTS - 1)) do
      urgent = urgent + redis.call('ZCARD', KEY.waiting(other, each, name))
    end
  end
end
for other, invitation in pairs(lazy.limits.invitations_of(limit)) do
  if line == limit or invitation.route == lazy.limits.route_of(first) then
    invited = invited + 1
    local at = invitation.since
    if at < oldest_at or at == oldest_at and other < oldest then
      oldest, oldest_at = other, at
    end
  end
end
local tenants, ahead = 0, redis.call('ZRANK', waiting, head) + behind
for _, each in ipairs(lazy.limits.lines_of(limit, class)) do
  tenants = math.max(tenants, redis.call('ZCARD', KEY.turns(class, each)))
  if each ~= line then
    ahead = ahead + redis.call('ZCOUNT', KEY.waiting(class, each, task.tenant or ''), '-inf', '(' .. since)
  end
end
return {
  limit,
  tonumber(task.limited_at or since),
  ahead,
  tenants,
  urgent,
  lazy.limits.ms_until_next(limit),
  invited,
  line ~= limit and 1 or 0,
  oldest,
}
