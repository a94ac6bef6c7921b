-- Atomically stores the task of an occurrence and advances the schedule. Without a task, only advances the schedule.
--
-- Invariant: the schedule passes an occurrence only if that has a task, is held, or is counted as skipped.
--
-- ARGV[4..]; '' for an absent value:
--   name
--   revision
--   kind: "due" | "queued": the oldest held occurrence | "by_hand"
--   decided_on: the stored occurrence on which the caller based this step
--   moment: the occurrence of the task. Without a task: the occurrences to hold, separated by spaces
--   next_at: the following occurrence
--   skipped: number of skipped occurrences
--   overlap: the policy if an earlier tree is unfinished: "skip" | "allow" | "cancel_previous" | "queue" |
--     "await_previous": `busy` is cancelled and still stopping, so the occurrence replaces the held ones
--   busy: a task that keeps an earlier tree unfinished. The script itself checks only the roots
-- ARGV[13]: the JSON of the task's budget terms | ''; optional
-- ARGV[14]: its watermark, as watermark.lua reads it; optional
-- ARGV[15..]: the task, as submission-codec.lua reads it; optional
-- Reply:
--   {"fired", "ready" | "waits"}
--   {"fired_before"}
--   {"order_full"}: its order key is full, and the occurrence is held
--   {"full", used bytes, maxmemory}: Redis has reached the watermark, and the occurrence stays due
--   {"refused", ...}: a policy has refused the task, and the occurrence is held
--   {"skipped" | "queued" | "waits" | "overlaps", `busy` or an unfinished root}
--   {"skipped", ""}: no task was given
--   {"stale"}: the schedule has changed since the caller read it

-- @include core/queue/task/prelude
-- @lazy core/queue/submit/debounce
-- @include schedule-common
-- @include base/redis/watermark
-- @include core/policies/budgets/open-budget
-- @include core/queue/submit/accept

local name, revision, kind, decided_on, moment, next_at, skipped, overlap, busy = unpack(ARGV, 4, 12)
local terms, watermark, id, body, task_terms = unpack(ARGV, 13, 17)
local key = KEY.schedule(name)
local schedule =
  HMGET(key, SCHEDULE.revision, SCHEDULE.paused, SCHEDULE.next_at, SCHEDULE.last_task, SCHEDULE.earlier_tasks)
if schedule.revision ~= revision then return { 'stale' } end
local held = held_of(key)
if kind ~= 'by_hand' then
  local expected = kind == 'due' and schedule.next_at or kind == 'queued' and held[1]
  if schedule.paused == '1' or expected ~= decided_on or tonumber(decided_on) > now then return { 'stale' } end
  if id and tonumber(moment) > now then return { 'stale' } end
end

-- `moments`: the occurrences to hold.
local function advance(skips, moments)
  if kind == 'due' then
    if next_at == '' then
      redis.call('HDEL', key, SCHEDULE.next_at)
    else
      redis.call('HSET', key, SCHEDULE.next_at, next_at)
    end
  elseif kind == 'queued' then
    table.remove(held, 1)
  end
  for one in string.gmatch(moments or '', '%S+') do
    held[#held + 1] = one
  end
  set_held(key, held)
  if skips > 0 then redis.call('HINCRBY', key, SCHEDULE.skipped, skips) end
  schedule_check(name)
end

skipped = tonumber(skipped)
if not id then
  advance(skipped, moment)
  return { 'skipped', '' }
end

local last_task = schedule.last_task
if kind == 'due' and held[1] then
  -- A held occurrence counts as an unfinished task.
  if overlap == 'allow' then
    advance(skipped, moment)
    return { 'queued', last_task or '' }
  elseif overlap ~= 'cancel_previous' and overlap ~= 'await_previous' then
    advance(skipped + 1)
    return { 'skipped', last_task or '' }
  end
  skipped, held = skipped + #held, {}
end
local is_exclusive = kind ~= 'by_hand' and overlap ~= 'allow'
if is_exclusive then
  local by = busy ~= '' and busy
  for root in string.gmatch((schedule.earlier_tasks or '') .. ' ' .. (last_task or ''), '%S+') do
    by = by or is_unfinished(root) and root
  end
  if by and overlap == 'cancel_previous' then return above_watermark(watermark) or { 'overlaps', by } end
  if by and kind == 'queued' then
    redis.call('HSET', key, SCHEDULE.waits_for, by)
    schedule_check(name, now + RECHECK_MS)
    return { 'waits', by }
  end
  if by and (overlap == 'queue' or overlap == 'await_previous') then
    advance(skipped, moment)
    return { 'queued', by }
  end
  if by then
    advance(skipped + 1)
    return { 'skipped', by }
  end
  redis.call('HDEL', key, SCHEDULE.waits_for)
end

local outcome = accept(decode_submission(id, body, task_terms), watermark)
write_accepted()
if outcome == 'ready' or outcome == 'routed' or outcome == 'waits' then
  if terms ~= '' then open_budget(id, terms) end
  if is_exclusive then
    redis.call('HDEL', key, SCHEDULE.earlier_tasks)
  elseif last_task then
    track_task(key, last_task)
  end
  redis.call('HSET', key, SCHEDULE.last_task, id, SCHEDULE.last_at, moment)
  redis.call('HINCRBY', key, SCHEDULE.fired, 1)
  advance(skipped)
  return { 'fired', outcome }
end
if outcome[1] == 'full' then return outcome end
if outcome[1] == 'order_full' or outcome[1] == 'refused' then
  if kind == 'due' then advance(skipped, moment) end
  if kind ~= 'by_hand' then schedule_check(name, now + RECHECK_MS) end
  return outcome
end
-- A task with this id exists, from a client or an earlier schedule of the same name. An occurrence never gets a second
-- task.
advance(skipped)
return { 'fired_before' }
