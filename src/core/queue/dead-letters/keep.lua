-- Adds dead letters to the index, and removes those that can no longer be replayed.
--
-- ARGV[4..], per dead letter:
--   id
--   died_at: ms
--   task | '' if it belongs to no task
--   death: the task's death count
--   json: the dead letter | '' to check only whether it is indexed
--   queue | '' with json ''
--   tenant | ''
--   refusal: JSON, if the dead letter has `published_as` | ''
--   entries: JSON | '' with json ''
-- Reply, per dead letter: "known": already indexed | "kept": added | "missing": not indexed, with json '' | "gone"

-- @include core/queue/task/common
-- @include common
-- @lazy core/queue/timers/tombstones

-- An import or a new publication may bring back the message of erased work.
local function is_erased(task, json)
  local id = task ~= '' and task or published_id_in(json)
  return id and lazy.tombstones.is_erased(id)
end

local answers = {}
for i = 4, #ARGV, 9 do
  local id, died_at, task, death, json, queue, tenant, refusal, entries = unpack(ARGV, i, i + 8)
  local answer
  if not is_valid(id, died_at, task, death) then
    remove(id, died_at)
    answer = 'gone'
  elseif is_indexed(id, died_at) then
    answer = 'known'
  elseif is_erased(task, json) then
    answer = 'gone'
  elseif json == '' then
    answer = 'missing'
  else
    redis.call('ZADD', KEY.letters, died_at, id)
    redis.call('HSET', KEY.letter, id, json)
    redis.call('HDEL', KEY.edited, id)
    redis.call('SADD', KEY.shelves, queue)
    local published_id = published_id_in(json)
    if published_id then redis.call('HSET', KEY.refusals(published_id), id, refusal) end
    set_entries(id, died_at, entries)
    answer = 'kept'
  end
  if answer ~= 'gone' and json ~= '' then record_tenant(id, died_at, tenant) end
  answers[#answers + 1] = answer
end
return answers
