-- Appends to the history of a task: its failed attempts, and the acts that acts.ts describes. Included by common.lua.
--
-- Each of the two kinds has a limit of its own, so that a long outage does not displace a decision.

local function is_attempt(entry) return string.sub(entry, 1, 10) == '{"attempt"' end

local function append_to_history(id, entry)
  local MAX_ATTEMPTS, MAX_ACTS = 20, 100
  local key = KEY.history(id)
  if redis.call('RPUSH', key, entry) <= MAX_ATTEMPTS then return end
  local entries, same_kind = redis.call('LRANGE', key, 0, -1), {}
  for n, other in ipairs(entries) do
    if is_attempt(other) == is_attempt(entry) then same_kind[#same_kind + 1] = n end
  end
  if #same_kind <= (is_attempt(entry) and MAX_ATTEMPTS or MAX_ACTS) then return end
  -- Redis users may not call LREM.
  table.remove(entries, same_kind[1])
  redis.call('DEL', key)
  redis.call('RPUSH', key, unpack(entries))
end

-- Adds the latest attempt of a task, which has failed or was lost. `task`: the result of read_task. `err`: JSON.
local function add_attempt(id, task, err)
  local number = task.attempt - (task.suspensions or 0) - (task.interruptions or 0)
  local numbered = number == tonumber(task.attempt) and '' or ',"number":' .. number
  local began = task.started_at and (',"began":' .. task.started_at) or ''
  local head = '{"attempt":' .. task.attempt .. numbered .. ',"agent":"' .. task.holder .. '"'
  append_to_history(id, head .. began .. ',"at":' .. NOW .. ',"error":' .. err .. '}')
end

-- `act`: JSON without its time | '' to add nothing. `more`: further fields, as a JSON fragment with a leading comma.
local function add_act(id, act, more)
  if act ~= '' then append_to_history(id, '{"at":' .. NOW .. (more or '') .. ',' .. string.sub(act, 2)) end
end
