-- Answers the approval that a task waits for: before it runs, or in the middle of its handler.
--
-- ARGV[4..]:
--   id
--   asked_key: which approval of its handler is meant | '': whatever it waits for
--   refuses: 1: the approval is refused. Only for those of handlers | 0
--   note: JSON text of a remark | ''
-- Reply: "approved" | "refused" | "not_waiting" | "unknown", {the task, if it is ready now}, capability
local id, asked_key, refuses, note = unpack(ARGV, 4, 7)
local task = HMGET(key_of('task', id), TASK.state, TASK.capability, TASK.approval)
if not task.state or is_open(id) then return { 'unknown', {}, '' } end
local ready = {}
if task.state == 'suspended' then
  local answered, others = false, false
  for _, target in ipairs(redis.call('SMEMBERS', key_of('open', id))) do
    if string.sub(target, 1, 10) == '#approval:' then
      local key = string.sub(target, 11)
      if asked_key == '' or key == asked_key then
        -- The next attempt finds it there. A refusal has a name of its own: an agent of an earlier version takes whatever
        -- is under the other name for an approval.
        local answer = refuses == '1' and '#refusal:' .. key or target
        local remark = note == '' and '' or ',"note":' .. note
        redis.call('HSET', key_of('once', id), answer, string.format('{"at":%.0f', now) .. remark .. '}')
        -- There is room for so many keys, and nobody reads these any more.
        redis.call('HDEL', key_of('once', id), '#question:' .. key, '#risk:' .. key)
        suspended().target_ended(id, target, ready)
        answered = true
      else
        others = true
      end
    end
  end
  if answered and not others then stop_asking(id, task.approval) end
  return { not answered and 'not_waiting' or refuses == '1' and 'refused' or 'approved', ready, task.capability }
end
local open = key_of('open', id)
if refuses == '1' or (asked_key ~= '' and asked_key ~= '#approval') or task.state ~= 'blocked' or redis.call('SREM', open, '#approval') == 0 then
  return { 'not_waiting', {}, task.capability }
end
stop_asking(id, task.approval)
if redis.call('SCARD', open) == 0 then unblock(id, ready) end
return { 'approved', ready, task.capability }
