-- Adds an action and decides whether it needs approval. Returns the proposer's identical earlier action instead if that
-- is pending, rejected, or approved and not used by another caller. An automatically approved action is not returned
-- once the action needs approval.
--
-- ARGV[6..]:
--   action: JSON, without requires_approval
--   type, target
--   asks: 1 if the proposer asks for approval | 0
--   ask_again: 1 to add it although the same action was rejected | 0
--   user: who would use an approval, as in use.lua | ''
--   digests that identify the same action by this proposer
-- Reply: {"done", 1 if the caller is a new participant | 0, number of the action, 1 if it is new | 0}
--   | {"unknown"} | {"completed"} | {"full", "participants" | "actions"}

-- @include common

local action, type, target, asks, ask_again, user = unpack(ARGV, 6, 11)
local refused = refusal()
if refused then return refused end

local function remember(number)
  for i = 12, #ARGV do
    local digest = ARGV[i]
    redis.call('HSET', ACTIONS, 'd' .. digest, number)
  end
end

local policy = redis.call('HGET', SESSION_KEY, SESSION.policy) or '["modify","notify","escalate"]'
local needs_approval = asks == '1'
  or ask_again == '1'
  or string.find(policy, '"' .. type .. '"', 1, true) ~= nil
  or redis.call('HEXISTS', ACTIONS, 'r' .. target) == 1

for i = 12, #ARGV do
  local digest = ARGV[i]
  local known = redis.call('HGET', ACTIONS, 'd' .. digest)
  local status = known and redis.call('HGET', ACTIONS, 's' .. known)
  local is_usable = status == 'approved'
    and (redis.call('HGET', ACTIONS, 'x' .. known) or user) == user
    and (not needs_approval or redis.call('HEXISTS', ACTIONS, 'p' .. known) == 1)
  if status == 'proposed' or is_usable or status == 'rejected' and ask_again == '0' then
    remember(known)
    return { 'done', 0, tonumber(known), 0 }
  end
end
if is_full() then return { 'full', 'participants' } end
if tonumber(redis.call('HGET', SESSION_KEY, SESSION.actions) or 0) >= MAX_ACTIONS then return { 'full', 'actions' } end

action = '{"requires_approval":' .. tostring(needs_approval) .. ',' .. string.sub(action, 2)
local number = redis.call('HINCRBY', SESSION_KEY, SESSION.actions, 1)
redis.call(
  'HSET',
  ACTIONS,
  number,
  numbered(number, action),
  's' .. number,
  needs_approval and 'proposed' or 'approved'
)
remember(number)
local is_new = add_participant('')
keep()
return { 'done', is_new, number, 1 }
