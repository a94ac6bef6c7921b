-- Stores a batch of standalone tasks.
--
-- ARGV[4..], per task:
--   its watermark, as watermark.lua reads it
--   '<max> <root>': the descendant limit of its root | '' if the task is not a descendant
--   its ancestors, as cancel-gate.lua reads them
--   then the arguments of submission-codec.lua
-- Reply, per task: {"archived", id}, {"too_many"}, {"tree_cancelled", top}, or the result of accept.lua, with
-- "unheard" instead of "sent" if the agent has not received the task

-- @include core/queue/task/prelude
-- @include core/queue/graph/cancellation/cancel-gate
-- @include core/queue/attempt/start
-- @lazy debounce
-- @include core/ports/archive/marks
-- @lazy merges
-- @include base/redis/watermark
-- @include accept

-- Adds `count` to the descendants of a root. -> false if they would exceed `max`, in which case nothing changes
-- @hook descendants(root, count, max) return true

local answers = {}
write_after(function()
  for i = 4, #ARGV, 6 do
    local watermark, descendant_limit, lineage, id, body, terms = unpack(ARGV, i, i + 5)
    local max, root = string.match(descendant_limit, '^(%S+) (.*)$')
    local submission = decode_submission(id, body, terms)
    local top = cancelled_above(lineage)
    local archived = archived_among(id, submission.options.indexes or '')
    if archived then
      answers[#answers + 1] = { 'archived', archived }
    -- A task that is already stored is a duplicate, even if its parent was cancelled since.
    elseif top and redis.call('EXISTS', KEY.task(id)) == 0 then
      answers[#answers + 1] = { 'tree_cancelled', top }
    elseif max and not policies.descendants(root, 1, max) then
      answers[#answers + 1] = { 'too_many' }
    else
      local answer = accept(submission, watermark, lineage)
      answers[#answers + 1] = answer
      if max and type(answer) == 'table' then policies.descendants(root, -1, max) end
    end
  end
end, write_accepted)
for n, answer in ipairs(batch.unheard and next(batch.unheard) and answers or {}) do
  local holder = type(answer) == 'string' and string.match(answer, '^sent (%S+)')
  if holder and batch.unheard[holder] then answers[n] = 'unheard' .. string.sub(answer, #'sent' + 1) end
end
return answers
