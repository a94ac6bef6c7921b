-- Shared by the dead-letter index scripts.
--
-- A dead letter is identified by its id and its time of death in ms. A replay or discard leaves the tombstone
-- '<id>@<ms>', which prevents the message from being indexed again. The id alone is not enough: its count of deaths
-- restarts if the record of the task is lost.

-- @include core/queue/task/common
-- @include entries

-- Longer than a message can stay in its queue before a manager removes it.
local REMEMBER_MS = 30 * 86400000

-- Whether a dead letter can still be replayed: it has no tombstone, and its task either has no record or is still dead
-- from the same death and not retired. `task_id` is '' for a message without a task.
local function is_valid(id, died_at, task_id, death)
  local name = id .. '@' .. died_at
  if redis.call('ZSCORE', KEY.redriven, name) or redis.call('ZSCORE', KEY.discarded, name) then return false end
  if task_id == '' then return true end
  local task = HMGET(KEY.task(task_id), TASK.state, TASK.deaths, TASK.finished_at, TASK.retired_by)
  -- The message of a task that was merged into another is a duplicate.
  if not task.state then return tonumber(death) > 0 or redis.call('HEXISTS', KEY.merges, task_id) == 0 end
  return task.state == 'dead'
    and not task.retired_by
    and tonumber(task.deaths) == tonumber(death)
    and tonumber(task.finished_at) == tonumber(died_at)
end

-- Whether the index has this dead letter, as opposed to a later one with the same id.
local function is_indexed(id, died_at)
  local score = redis.call('ZSCORE', KEY.letters, id)
  return score and tonumber(score) == tonumber(died_at)
end

-- Tenants are stored apart from the JSON.
-- -> the time of death for which a tenant is recorded, and that tenant | ''; nil if nothing is recorded
local function recorded_tenant(id)
  local entry = redis.call('HGET', KEY.letterTenants, id)
  if entry then return string.match(entry, '^(%d+) (.*)$') end
end

local function forget_tenant(id)
  local died_at, tenant = recorded_tenant(id)
  if not died_at then return end
  redis.call('HDEL', KEY.letterTenants, id)
  if tenant ~= '' then redis.call('ZREM', KEY.tenantLetters(tenant), id) end
end

local function record_tenant(id, died_at, tenant)
  if recorded_tenant(id) == died_at then return end
  forget_tenant(id)
  redis.call('HSET', KEY.letterTenants, id, died_at .. ' ' .. tenant)
  if tenant ~= '' then redis.call('ZADD', KEY.tenantLetters(tenant), died_at, id) end
end

-- -> the id under which the message of a dead letter was published | nil. Muster writes this field third.
local function published_id_in(json)
  return string.match(json or '', '^{"task":"[^"]*","death":0,"published_as":{"id":"([^"]*)"')
end

-- Returns true if the dead letter was indexed.
local function remove(id, died_at)
  if not is_indexed(id, died_at) then return false end
  redis.call('ZREM', KEY.letters, id)
  local published_id = published_id_in(redis.call('HGET', KEY.letter, id))
  if published_id then redis.call('HDEL', KEY.refusals(published_id), id) end
  redis.call('HDEL', KEY.letter, id)
  redis.call('HDEL', KEY.edited, id)
  forget_tenant(id)
  remove_entries(id)
  return true
end
