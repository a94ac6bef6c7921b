-- The strings in which the task scripts pack several values. keys.ts says which keys and fields hold them.

-- A dependency or a dependent, such as 'f:deploy': the rule, which is f (fail), s (skip) or c (continue), and the key
-- of the other task.
local function encode_edge(rule, key) return rule .. ':' .. key end
local function decode_edge(entry) return string.sub(entry, 1, 1), string.sub(entry, 3) end

-- TASK.unique, which arguments.ts encodes. -> how long the task holds its key: 's' until it starts | 'f' until it
-- finishes, and the digest of the key
local function decode_unique(unique) return string.sub(unique, 1, 1), string.sub(unique, 3) end
local function releases_key_at_start(task) return decode_unique(task.unique or '') == 's' end

-- What a task waits for is another task's id, or '#<kind>:<name>': see suspended.lua.
local function encode_target(kind, name) return '#' .. kind .. ':' .. name end
-- -> kind and name | nil: it is a task
local function decode_target(target) return string.match(target, '^#(%a+):(.*)$') end
-- -> the name, if the target is of this kind | nil
local function target_named(wanted, target)
  local kind, name = decode_target(target)
  return kind == wanted and name or nil
end

-- An entry of KEY.endLog: when a target ended.
local function encode_end(at, target) return at .. ' ' .. target end
local function decode_end(entry) return string.match(entry, '^(%d+) (.+)$') end

-- A member of KEY.approvals, which sorts by the start of the wait.
local function encode_approval(id, since) return string.format('%013.0f %s', since, id) end
-- -> since, id
local function decode_approval(entry) return string.match(entry, '^(%d+) (.+)$') end

-- A member of KEY.replies, KEY.withheld or KEY.stopping: a task's id, and its request, party or order key. Either may be
-- empty.
local function encode_task_entry(id, detail) return id .. ' ' .. detail end
local function decode_task_entry(entry) return string.match(entry, '^(%S*) ?(.*)$') end

-- The ids above a task, from the top down, separated by spaces.
local function path_of(task) return (task.ancestors or '') .. ' ' .. (task.parent or '') end
