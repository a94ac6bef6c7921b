-- Shared by the dead-letter index scripts.
--
-- A dead letter is identified by its id and its time of death in ms. A replay or discard leaves the tombstone
-- '<id>@<ms>', which prevents the message from being indexed again. The id alone is not enough: its count of deaths
-- restarts if the record of the task is lost.

-- @include core/queue/tasks/redis/lua/common

local LETTERS, LETTER, EDITED = PREFIX .. ':letters', PREFIX .. ':letter', PREFIX .. ':edited'
local REDRIVEN, DISCARDED = PREFIX .. ':redriven', PREFIX .. ':discarded'
-- Longer than a message can stay in its queue before a manager removes it.
local REMEMBER_MS = 30 * 86400000

-- Whether a dead letter can still be replayed: it has no tombstone, and its task either has no record or is still dead
-- from the same death and not retired. `task_id` is '' for a message without a task.
local function is_valid(id, died_at, task_id, death)
  local name = id .. '@' .. died_at
  if redis.call('ZSCORE', REDRIVEN, name) or redis.call('ZSCORE', DISCARDED, name) then return false end
  if task_id == '' then return true end
  local task = HMGET(key_of('task', task_id), TASK.state, TASK.deaths, TASK.finished_at, TASK.retired_by)
  -- The message of a task that was merged into another is a duplicate.
  if not task.state then
    return tonumber(death) > 0 or redis.call('HEXISTS', PREFIX .. ':waiters:#merged', task_id) == 0
  end
  return task.state == 'dead'
    and not task.retired_by
    and tonumber(task.deaths) == tonumber(death)
    and tonumber(task.finished_at) == tonumber(died_at)
end

-- Whether the index has this dead letter, as opposed to a later one with the same id.
local function is_indexed(id, died_at)
  local score = redis.call('ZSCORE', LETTERS, id)
  return score and tonumber(score) == tonumber(died_at)
end

-- Tenants are stored apart from the JSON, since earlier versions reject an export with unknown fields.
local TENANTS = PREFIX .. ':label:#letters'
local function letters_of(tenant) return TENANTS .. ':{' .. tenant .. '}' end

-- -> the time of death for which a tenant is recorded, and that tenant | ''; nil if nothing is recorded
local function recorded_tenant(id)
  local entry = redis.pcall('HGET', TENANTS, id)
  if type(entry) == 'string' then return string.match(entry, '^(%d+) (.*)$') end
end

local function forget_tenant(id)
  local died_at, tenant = recorded_tenant(id)
  if not died_at then return end
  redis.call('HDEL', TENANTS, id)
  if tenant ~= '' then redis.call('ZREM', letters_of(tenant), id) end
end

local function record_tenant(id, died_at, tenant)
  if recorded_tenant(id) == died_at then return end
  forget_tenant(id)
  -- Redis users of the first release have no access to these keys.
  if type(redis.pcall('HSET', TENANTS, id, died_at .. ' ' .. tenant)) == 'table' then return end
  if tenant ~= '' then redis.call('ZADD', letters_of(tenant), died_at, id) end
end

local function refusals_of(published_id) return PREFIX .. ':label:#refused:{' .. published_id .. '}' end

-- -> the id under which the message of a dead letter was published | nil. Muster writes this field third.
local function published_id_in(json)
  return string.match(json or '', '^{"task":"[^"]*","death":0,"published_as":{"id":"([^"]*)"')
end

-- Returns true if the dead letter was indexed.
local function remove(id, died_at)
  if not is_indexed(id, died_at) then return false end
  redis.call('ZREM', LETTERS, id)
  local published_id = published_id_in(redis.call('HGET', LETTER, id))
  if published_id then redis.call('HDEL', refusals_of(published_id), id) end
  redis.call('HDEL', LETTER, id)
  redis.call('HDEL', EDITED, id)
  forget_tenant(id)
  return true
end
