#!lua flags=allow-oom
-- Reads the log of a reader's ended tasks from a cursor, and adds tasks to those that it logs. log_end
-- (common.lua) appends to the log. '#approval:<key>' may take the place of a task id: the log has every target for
-- which the reader was woken. So may '#lock:<ticket>' and '#vote:<id>', whose ends locks.lua and the vote scripts log.
--
-- An entry is '<ms> <task id>', or just '<ms>' where tasks were added. A cursor is '<index> <entry>', so it no longer
-- matches if the log has expired, or if Redis has lost a write that the reader has seen.
--
-- The arguments of each call (calls.lua): reader, cursor | '', ids
-- Its reply: {cursor, 1 if the given cursor matches | 0, {entries since}, {per id: finished_at | '' | 0: not stored}}

-- @include core/queue/task/prelude
-- @lazy core/queue/waits/suspended
-- @include core/queue/task/calls

local LOG_TTL_MS = 600000

local function follow_task(reader, id)
  local key = KEY.task(id)
  local task = HMGET(key, TASK.state, TASK.finished_at, TASK.watched)
  if is_final(task.state) then return task.finished_at or 0 end
  redis.call('SADD', KEY.watchers(id), '#' .. reader)
  if not task.watched then redis.call('HSET', key, TASK.watched, 1) end
  return ''
end

local function answered_at(reader, key)
  local approval, refusal =
    unpack(redis.call('HMGET', KEY.once(reader), encode_target('approval', key), '#refusal:' .. key))
  local answer = approval or refusal
  return answer and (string.match(answer, '"at":(%d+)') or 0) or ''
end

-- The end of a vote is logged only for the readers that keep it.
local function decided_at(reader, id)
  local vote = HMGET(KEY.vote(id), VOTE.ended_at, VOTE.readers)
  return vote.ended_at or is_listed_in(vote.readers, reader, ' ') and '' or 0
end

local function end_of(reader, target)
  local kind, name = decode_target(target)
  if kind == 'approval' then return answered_at(reader, name) end
  if kind == 'lock' then return lazy.task_locks.wait_end(name) end
  if kind == 'vote' then return decided_at(reader, name) end
  return follow_task(reader, target)
end

return each_call(function(given)
  local reader, cursor = unpack(given, 1, 2)
  local log = KEY.endLog(reader)
  local index, expected = string.match(cursor, '^(%d+) (.*)$')
  local entries = index and redis.call('LRANGE', log, index, -1) or {}
  local matches = index and table.remove(entries, 1) == expected
  if not matches then entries = {} end
  if #entries > 0 then cursor = digits(index + #entries) .. ' ' .. entries[#entries] end

  local ends, has_added = {}, false
  for i = 3, #given do
    ends[i - 2] = end_of(reader, given[i])
    has_added = has_added or ends[i - 2] == ''
  end
  if has_added or not matches then
    cursor = digits(redis.call('RPUSH', log, NOW) - 1) .. ' ' .. NOW
    redis.call('PEXPIRE', log, LOG_TTL_MS)
  end
  return { cursor, matches and 1 or 0, entries, ends }
end)
