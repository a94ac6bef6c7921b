-- Decodes the arguments of a standalone task.

-- @include core/queue/task/common

-- The arguments, as written by `acceptedTask` in arguments.ts. Redis decodes one JSON string faster than twenty arguments.
--   id
--   body: the message
--   terms: JSON of the options that are set, and of `fields`:
--     taker: the instance that has its message, and claims it | '*': any agent with a free slot
--     unique: digest of its unique key
--     span: how long it holds that key: 's' until it starts | 'f' until it finishes | a duration in ms
--     is_newest: true if it replaces the holder of that key
--     indexes: as run-indexes.lua reads them
--     debounce: see debounce.lua
--     merge_digest: set if the id becomes an alias in a merge. The script must then include merges.lua
--     recheck_ms: if its published message is queued, the time until a manager checks for its loss
--     waitlisted_at: ms, if it comes from a waitlist. This counts as the time of its submission
--     is_uncapped: true if a repair takes it from there
--     message: '<attempt>', then ' <deaths>' after a move, if the task is stored from a message. The script must then
--       include merges.lua
--     is_new_copy: true if that message is the first copy of a publication
--     turn, after: its number, and those of the submissions that this call must deal with first
--     fields: the record as field, value, field, value ..., stored verbatim
-- -> the submission. Its `fields` are the record with the time of submission, and `task` is the same as a table.
local function decode_submission(id, body, terms)
  local options = cjson.decode(terms)
  local fields = options.fields
  fields[#fields + 1], fields[#fields + 2] = TASK.submitted_at, options.waitlisted_at or NOW
  return { id = id, body = body, options = options, fields = fields, task = to_task(fields) }
end
