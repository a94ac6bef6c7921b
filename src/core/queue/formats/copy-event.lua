-- Stores an event among the effects of a task, unless the task is gone or has the event already.
--
-- ARGV: prefix, key of the task, key of its effects, '#event:<name>', JSON of the data
local task, effects, name, data = unpack(ARGV, 2, 5)
if redis.call('EXISTS', task) == 1 then redis.call('HSETNX', effects, name, data) end
