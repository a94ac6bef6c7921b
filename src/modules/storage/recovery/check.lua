-- Detects that Redis may have lost data, begins a pass if so, and reads the state of the recovery.
--
-- ARGV[2..]:
--   process: run_id of the Redis process | '': it is hidden from the caller
--   seen: the highest `beat` that the caller has read while work was not paused | 0
--   database: the id of the installation's database, if the caller knows it | ''
--   found: the id of the caller's database, which may be the wrong one | ''
-- Reply: JSON of the hash, with `now` and `is_read_only`

-- @include base/redis/clock

local process, seen, database, found = ARGV[2], tonumber(ARGV[3]), ARGV[4], ARGV[5]
local RECOVERY, BEAT_MS = KEY.recovery, 100
local now_us = redis_time_us()
local now = math.floor(now_us / 1000)

local state, stored = {}, redis.call('HGETALL', RECOVERY)
for i = 1, #stored, 2 do
  state[stored[i]] = stored[i + 1]
end
if process == '' then process = state.process or '' end
-- A login that may only read gets the same reply.
local function set(fields)
  for name, value in pairs(fields) do
    state[name] = type(value) == 'number' and string.format('%.0f', value) or value
    if MAY_WRITE then redis.pcall('HSET', RECOVERY, name, state[name]) end
  end
end

local beat, cause = tonumber(state.beat) or 0, nil
if beat < seen then
  cause = state.pass and 'rewound' or 'emptied'
elseif state.pass and state.process ~= process and (state.database or state.open == '1') then
  cause = 'restarted'
end
-- An earlier pass may have used another database.
local is_named = database ~= '' and not state.database
-- An id begins with the pass in which it was made (database.ts). Otherwise Redis has had it before.
local id = is_named and database or not state.database and not state.cause and found or ''
if id ~= '' and string.match(id, '^%d+') ~= state.pass then cause = cause or 'emptied' end
local noticed_at = redis.call('HGET', KEY.epoch, EPOCH.noticed_at) or '0'

if cause or is_named or state.process ~= process then
  -- The jump keeps other processes from reporting the same loss.
  beat = math.max(now_us, beat + 1000000, seen + 1000000)
  set({ intact_until = state.database and (state.open == '1' and state.beat_at or state.intact_until) or 0 })
  -- An interrupted pass has not read the journal, so this one reads it from the same time.
  if state.stage == 'done' or (state.reconciled_until or '0') == '0' then
    set({ reconciled_until = state.intact_until })
  end
  set({ pass = beat, beat = beat, beat_at = now, process = process, noticed_at = noticed_at })
  set({ stage = 'configuration', cursor = '', checked = 0, open = 0, held_until = 0 })
  if is_named then set({ database = database }) end
  if cause then set({ cause = cause, lost_at = now }) end
  if cause and cause ~= 'restarted' then set({ surely_lost_at = now }) end
  if cause and MAY_WRITE then redis.pcall('HDEL', KEY.archived, '#checked') end
elseif state.stage == 'done' and state.noticed_at ~= noticed_at then
  -- The marks count as complete only for the loss that the epoch names (archive/lua/common.lua).
  set({ stage = 'archive', noticed_at = noticed_at })
elseif MAY_WRITE and math.abs(now - state.beat_at) >= BEAT_MS then
  set({ beat = beat + 1, beat_at = now })
end
if state.open ~= '1' and state.noticed_at ~= noticed_at then set({ noticed_at = noticed_at }) end
state.now = string.format('%.0f', now)
state.is_read_only = not MAY_WRITE
return cjson.encode(state)
