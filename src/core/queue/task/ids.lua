-- The parts of a task's id. A script that names a key of a task, such as KEY.task(id), must include this file.

-- A task id is '<run>.<key>', or just '<run>' for a standalone task, whose key is ''.
local function split(id)
  local dot = string.find(id, '.', 1, true)
  if dot then return string.sub(id, 1, dot - 1), string.sub(id, dot + 1) end
  return id, ''
end

local function join(run, key) return key == '' and run or run .. '.' .. key end

-- The suffix of a task's Redis keys: '{run}' or '{run}:key'.
local tags = {}
local function tag(id)
  if not tags[id] then
    local run, key = split(id)
    tags[id] = run == id and '{' .. id .. '}' or '{' .. run .. '}:' .. key
  end
  return tags[id]
end
