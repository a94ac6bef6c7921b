-- Adds the caller to the participants, or changes its focus.
--
-- ARGV[6]: focus: JSON | '' to leave it as it is
-- Reply: {"done", 1 if it is new | 0} | {"unknown"} | {"completed"} | {"full", "participants"}

-- @include common

local focus = ARGV[6]
local refused = refusal()
if refused then return refused end
if is_full() then return { 'full', 'participants' } end
local is_new = add_participant(focus)
keep()
return { 'done', is_new }
