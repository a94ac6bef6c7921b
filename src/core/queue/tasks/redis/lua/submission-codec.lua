-- Decodes the arguments of a standalone task.

-- @include common

-- An option that is unset is false or nil.
local function decode_options(at)
  local function given(offset) return ARGV[at + offset] ~= '' and ARGV[at + offset] end
  return {
    not_before = given(0),
    deadline = given(1),
    limit = given(2),
    tenant = given(3),
    approval = given(4),
    digest = given(5),
    unique = given(6),
    span = given(7),
    locks = given(8),
    timeout = given(9),
    indexes = given(10),
    order_key = given(11),
    debounce = given(12),
    merge_digest = given(13),
    fingerprint = given(14),
    start_by = given(15),
    recheck_ms = given(16),
    is_pinned = given(17),
    waitlisted_at = given(18),
    is_uncapped = given(19),
  }
end

local NO_OPTIONS = {}

-- ARGV[i..], as written by `acceptedTask` in arguments.ts; '' where unset:
--   id
--   body: the message
--   class
--   direct: its capability, if it may be assigned to an agent with a free slot. The script must then include start.lua
--   the number of option arguments: all of them, or 0 if none is set
--   the number of record arguments
-- Options:
--   not_before: ms
--   deadline: ms
--   limit
--   tenant
--   approval: 1 if required
--   digest of the submission
--   unique: digest of its unique key
--   span: how long it holds that key: 's' until it starts | 'f' until it finishes | a duration in ms
--   locks: names of the locks it needs, one per line
--   timeout: ms per attempt; read only with `direct`
--   indexes: as run-indexes.lua reads them
--   order_key
--   debounce: see debounce.lua
--   merge_digest: set if the id becomes an alias in a merge. The script must then include merges.lua
--   fingerprint of its published message
--   start_by: ms when that message expires
--   recheck_ms: if that message is queued, the time until a manager checks for its loss
--   is_pinned: 1 if its record names a release, of which Redis may have no record
--   waitlisted_at: ms, if it comes from a waitlist. This counts as the time of its submission
--   is_uncapped: 1 if a repair takes it from there
-- Record: field, value, field, value ..., stored verbatim
-- -> the submission, whose `fields` are its record with the time of submission, and the index of the next argument
local function decode_submission(i)
  local id, body, class, direct, option_count, field_count = unpack(ARGV, i, i + 5)
  local first = i + 6 + option_count
  local following = first + field_count
  local options = option_count == '0' and NO_OPTIONS or decode_options(i + 6)
  local submitted_at = options.waitlisted_at or NOW
  local submission = {
    id = id,
    body = body,
    class = class,
    direct = direct,
    -- The record starts with the capability.
    capability = ARGV[first + 1],
    options = options,
    submitted_at = submitted_at,
    fields = { TASK.submitted_at, submitted_at, unpack(ARGV, first, following - 1) },
  }
  return submission, following
end
