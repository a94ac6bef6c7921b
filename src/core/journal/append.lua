#!lua flags=allow-oom
-- Appends an entry to the journal if the head is still the one that the caller read (compare-and-set). Each entry
-- contains the SHA-256 of its predecessor, which makes tampering evident. The caller computes the hash, because Redis
-- cannot.
--
-- ARGV[4..]:
--   known_number: the number of the last entry that the caller read
--   entry | '' to read only the head
--   hash: SHA-256 of the new entry
--   maximum number of entries to keep
--   1 if entries are copied to PostgreSQL | 0
--   the actions of decisions, each between spaces
--   for a decision: its content, and the key that marks it as appended
-- Reply:
--   {1, id of the entry}
--   {0, number of the last entry, its SHA-256, the current time in ms}: retry with these
--   {2}: the decision was appended before

-- @include base/redis/clock
-- @include common

local known_number, entry, hash, max_entries, is_copied, decision_actions, content, mark = unpack(ARGV, 4, 11)
local MARK_MS, MAX_TRIMMED = 86400000, 10
local number, last_hash, copied = unpack(redis.call('HMGET', HEAD, 'n', 'hash', 'copied'))
number = number or '0'
if entry == '' or number ~= known_number then
  return { 0, number, last_hash or '', math.floor(redis_time_us() / 1000) }
end
local id
if content then
  if redis.call('EXISTS', mark) == 1 then return { 2 } end
  id = redis.call('XADD', JOURNAL, '*', 'entry', entry, 'hash', hash, 'content', content)
  redis.call('SET', mark, 1, 'PX', MARK_MS)
else
  id = redis.call('XADD', JOURNAL, '*', 'entry', entry, 'hash', hash)
end
redis.call('HSET', HEAD, 'n', tonumber(number) + 1, 'hash', hash)

-- A provisioner may only append. The next writer trims.
if not redis.acl_check_cmd('XLEN', JOURNAL) then return { 1, id } end
local surplus = math.min(MAX_TRIMMED, redis.call('XLEN', JOURNAL) - tonumber(max_entries))
if surplus <= 0 or is_copied == '1' and not copied then return { 1, id } end

-- As isDecision() in decisions.ts.
local function is_decision(link)
  local stored = decoded(link).entry
  return type(stored) == 'table'
    and stored.outcome == 'done'
    and string.find(decision_actions, ' ' .. tostring(stored.action) .. ' ', 1, true)
    and not (type(stored.details) == 'table' and stored.details.no_effect)
end

-- With PostgreSQL, only entries that it has are removed. Without it, decisions move to a stream of their own.
local oldest = redis.call('XRANGE', JOURNAL, '-', is_copied == '1' and '(' .. copied or '+', 'COUNT', surplus)
for _, link in ipairs(oldest) do
  if is_copied ~= '1' and is_decision(link) then redis.call('XADD', KEPT, link[1], unpack(link[2])) end
end
if #oldest > 0 then trim_through(oldest[#oldest]) end
return { 1, id }
