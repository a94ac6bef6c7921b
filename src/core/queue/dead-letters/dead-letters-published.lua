#!lua flags=allow-oom
-- Records that the broker confirmed dead letters. A task stays pending if it has died again since, or if it was retired
-- since and a manager must still record that.
--
-- ARGV[4..], per dead letter: task id, death number, 1 if the caller has recorded it as retired | 0
-- Reply: 0

-- @include core/queue/task/prelude

for i = 4, #ARGV, 3 do
  local id, death, is_retired = unpack(ARGV, i, i + 2)
  local task = HMGET(KEY.task(id), TASK.deaths, TASK.retired_by)
  if (task.deaths or death) == death and (is_retired == '1' or not task.retired_by) then
    redis.call('ZREM', KEY.burying, id)
  end
end
return 0
