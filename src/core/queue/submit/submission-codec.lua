-- Decodes the arguments of a standalone task.

-- @include core/queue/task/common

local NO_OPTIONS = {}

-- ARGV[i..], as written by `acceptedTask` in arguments.ts:
--   id
--   body: the message
--   taker: the instance that has its message, and claims it | '*': any agent with a free slot | ''
--   the number of option arguments
--   the number of record arguments
-- Options, as name and value, for those that are set:
--   unique: digest of its unique key
--   span: how long it holds that key: 's' until it starts | 'f' until it finishes | a duration in ms
--   indexes: as run-indexes.lua reads them
--   debounce: see debounce.lua
--   merge_digest: set if the id becomes an alias in a merge. The script must then include merges.lua
--   recheck_ms: if its published message is queued, the time until a manager checks for its loss
--   waitlisted_at: ms, if it comes from a waitlist. This counts as the time of its submission
--   is_uncapped: 1 if a repair takes it from there
-- Record: field, value, field, value ..., stored verbatim
-- -> the submission, and the index of the next argument. Its `fields` are the record with the time of submission, and
--   `task` is the same as a table.
local function decode_submission(i)
  local id, body, taker, option_count, field_count = unpack(ARGV, i, i + 4)
  local first = i + 5 + option_count
  local following = first + field_count
  local options = option_count == '0' and NO_OPTIONS or {}
  for at = i + 5, first - 1, 2 do
    options[ARGV[at]] = ARGV[at + 1]
  end
  local fields = { TASK.submitted_at, options.waitlisted_at or NOW, unpack(ARGV, first, following - 1) }
  local submission = {
    id = id,
    body = body,
    taker = taker,
    options = options,
    fields = fields,
    task = to_task(fields),
  }
  return submission, following
end
