-- A repair reads its tasks long before it changes them.

-- Most tasks of a batch have the same fields.
local decoded = {}

-- `task`: the result of read_task. `states`: ',ready,limited,' | ''. `seen`: JSON of SeenFields in store-types.ts | ''.
local function is_as_selected(task, states, seen)
  if states ~= '' and not is_listed_in(states, task.state, ',') then return false end
  if seen == '' then return true end
  decoded[seen] = decoded[seen] or cjson.decode(seen)
  local fields = decoded[seen]
  return fields.capability == task.capability
    and fields.assignedTo == task.assigned_to
    and (not fields.holder or fields.holder == task.holder)
end
