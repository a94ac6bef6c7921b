-- Sends an event to the handler of a task, which waits for it or will. Without a key it only resumes a suspended task.
--
-- ARGV[4..]:
--   id
--   key: '#event:<name>' | '' to resume the task
--   data: JSON
--   most keys of a task
-- Reply: "sent" | "repeated": there is one of this name | "full" | "ended" | "unknown", {the task, if it is ready now}
local id, key, data, most = unpack(ARGV, 4, 7)
local task = HMGET(key_of('task', id), TASK.state)
if not task.state or is_open(id) then return { 'unknown', {} } end
if suspended().is_final(task.state) then return { 'ended', {} } end
local ready = {}
if key == '' then
  if task.state == 'suspended' then suspended().resume(id, ready) end
  return { 'sent', ready }
end
local results = key_of('once', id)
if redis.call('HEXISTS', results, key) == 1 then return { 'repeated', {} } end
if redis.call('HLEN', results) >= tonumber(most) then return { 'full', {} } end
redis.call('HSET', results, key, data)
suspended().target_ended(id, key, ready)
return { 'sent', ready }
