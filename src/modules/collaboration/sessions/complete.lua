-- Completes a session. If the caller lists the correct findings, all findings are graded and count toward the expertise
-- of their authors.
--
-- ARGV[6..]:
--   outcome
--   digest: identifies a repeated completion by the same caller
--   is_judged: 1 | 0
--   numbers of the correct findings, separated by spaces
-- Reply: {"done", 1 if this call completed it | 0, number of findings, ms when it was started, {participants}}
--   | {"missing", number}: there is no such finding | {"unknown"} | {"completed"}

-- @include common

local outcome, digest, is_judged = unpack(ARGV, 6, 8)
local correct_numbers = ARGV[9]
local EXPERTISE_MS = 90 * 86400000
local session = HMGET(SESSION_KEY, SESSION.started_at, SESSION.completed_at, SESSION.completion, SESSION.findings)
if not session.started_at then return { 'unknown' } end
local count, started_at = tonumber(session.findings or 0), tonumber(session.started_at)
if session.completed_at then
  return session.completion == digest and { 'done', 0, count, started_at, {} } or { 'completed' }
end

-- '<category>:<name>' -> how many of its findings were right
local right = {}
for number in string.gmatch(correct_numbers, '%d+') do
  local of = redis.call('HGET', FINDINGS, 'o' .. number)
  if not of then
    -- The finding does not exist, or a version before 0.2 stored it without this field.
    local json = redis.call('HGET', FINDINGS, number)
    if not json then return { 'missing', number } end
    local finding = cjson.decode(json)
    of = finding.category .. ':' .. finding.by
  end
  right[of] = (right[of] or 0) + 1
end

local names, members = {}, redis.call('HGETALL', MEMBERS)
for i = 1, #members, 2 do
  local kind, of = string.sub(members[i], 1, 2), string.sub(members[i], 3)
  if kind == 'm:' then names[#names + 1] = of end
  if kind == 'n:' and is_judged == '1' then
    local category, name = string.match(of, '^(%a+):(.*)$')
    local key = KEY.expertise(name)
    redis.call('HINCRBY', key, category .. ':judged', members[i + 1])
    redis.call('HINCRBY', key, category .. ':right', right[of] or 0)
    redis.call('PEXPIRE', key, EXPERTISE_MS)
  end
end
redis.call(
  'HSET',
  SESSION_KEY,
  SESSION.outcome,
  outcome,
  SESSION.completed_by,
  who,
  SESSION.completed_at,
  digits(now),
  SESSION.completion,
  digest
)
keep()
return { 'done', 1, count, started_at, names }
