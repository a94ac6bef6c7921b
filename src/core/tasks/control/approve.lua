-- Answers a task's pending approval: the one required to start, or one requested by its handler.
--
-- ARGV[4..]:
--   id
--   asked_key: the key of one handler approval | '': the only one that the approver can have seen
--   refuses: 1 to refuse (handler approvals only) | 0
--   fields: further fields of the stored answer, as a JSON fragment with a leading comma | ''
--   question, risk: JSON. Only an approval with this question and risk is answered | '': any
--   decision: JSON for the journal | ''
--   act: JSON for its history | ''
--   by_agent: 1 if the caller is an agent, which cannot admit an untrusted task | absent
-- Reply: "approved" | "refused" | "not_waiting" | "unknown", {the task, if it is now ready}, capability,
--   {key and JSON of the answer to the handler}
--   | "ambiguous", {}, capability, {key and question of each approval that could be meant}

-- @include core/queue/task/prelude
-- @include core/ledger/outbox
-- @lazy core/queue/waits/suspended
-- @include open-approvals
-- @include core/queue/task/run-indexes

local id, asked_key, refuses, fields, shown_question, shown_risk, decision, act, by_agent = unpack(ARGV, 4, 12)
local task = HMGET(KEY.task(id), TASK.state, TASK.capability, TASK.approval, TASK.in_run)
if not task.state or is_open(id) then return { 'unknown', {}, '', {} } end
local ready = {}
local function may_answer(key)
  -- A caller without this key means the handler's own approval, and may not know of the loss.
  if string.find(key, '^#history:') then return key == asked_key and not by_agent end
  return (asked_key == '' or key == asked_key) and not (by_agent and string.find(key, '^#untrusted:'))
end

-- An answer to one of more approvals than this reads only what it needs, and takes its key off the list.
local MAX_SHORT_LIST = 16

-- -> the asked key and one other open approval, and the list without that key | nil: the list is short or lacks the key
local function among_many()
  local requests = asked_key ~= '' and not is_final(task.state) and is_asking(task.approval) and stored_requests(id)
    or {}
  if #requests <= MAX_SHORT_LIST then return nil end
  local keys, rest, other = {}, {}, nil
  for _, request in ipairs(requests) do
    if request[1] ~= asked_key then
      rest[#rest + 1] = request
      other = other or is_answerable(id, request) and request[1]
    elseif is_answerable(id, request) then
      keys[1] = asked_key
    end
  end
  if #rest == #requests then return nil end
  keys[#keys + 1] = other or nil
  return keys, rest
end

if task.state ~= 'blocked' then
  local effects, answers, others = KEY.once(id), {}, false
  local keys, rest = among_many()
  local meant = {}
  for _, key in ipairs(keys or open_approvals(id, task.state, task.approval)) do
    local question, risk = unpack(redis.call('HMGET', effects, '#question:' .. key, '#risk:' .. key))
    if
      may_answer(key)
      and (shown_question == '' or shown_question == question)
      and (shown_risk == '' or shown_risk == risk)
    then
      meant[#meant + 1] = { key = key, question = question or 'null', risk = risk or 'null' }
    else
      others = true
    end
  end
  -- After an earlier question, a decision that names none may have been meant for that one.
  local is_unnamed = asked_key == '' and shown_question == ''
  if #meant > 1 or #meant == 1 and is_unnamed and redis.call('HGET', effects, '#asked') == '' then
    local listed = {}
    for _, approval in ipairs(meant) do
      listed[#listed + 1] = approval.key
      listed[#listed + 1] = approval.question
    end
    return { 'ambiguous', {}, task.capability, listed }
  end
  if #meant == 1 then
    local key = meant[1].key
    local asked = ',"asked":{"question":' .. meant[1].question .. ',"risk":' .. meant[1].risk .. '}'
    local answer = '{"at":' .. NOW .. fields .. asked .. '}'
    record_decision(decision, ',"key":' .. cjson.encode(key) .. asked)
    add_act(id, act, ',"key":' .. cjson.encode(key))
    -- Refusals use a separate key, because any value under '#approval:' is an approval.
    redis.call('HSET', effects, (refuses == '1' and '#refusal:' or '#approval:') .. key, answer)
    redis.call('HDEL', effects, '#question:' .. key, '#risk:' .. key, '#schema:' .. key)
    lazy.suspended.wake(id, encode_target('approval', key), ready)
    index_outcome(id, task)
    answers = { key, answer }
  end
  if #answers > 0 and rest then redis.call('HSET', effects, '#requested', cjson.encode(rest)) end
  if #answers > 0 and not others then stop_asking(id, task.approval) end
  flush_notices()
  return {
    #answers == 0 and 'not_waiting' or refuses == '1' and 'refused' or 'approved',
    ready,
    task.capability,
    answers,
  }
end
local open = KEY.open(id)
if
  refuses == '1'
  or shown_question ~= ''
  or (asked_key ~= '' and asked_key ~= '#approval')
  or redis.call('SREM', open, '#approval') == 0
then
  return { 'not_waiting', {}, task.capability, {} }
end
record_decision(decision)
add_act(id, act)
note_question(id, '#approval')
stop_asking(id, task.approval)
if redis.call('SCARD', open) == 0 then unblock(id, ready) end
return { 'approved', ready, task.capability, {} }
