-- Adds a finding.
--
-- ARGV[6..]:
--   category
--   digest: identifies a repeated finding by the same caller
--   finding: JSON
--   weight: 5 + number of evidence items, or 0 without a confidence
--   weighted: weight x confidence in millionths
--   question: digest of the question that it answers | ''
--   answer: JSON with the question and who answered it
--   tested: number of the hypothesis that it tests | ''
--   result: "validated" | "refuted" | ''
-- Reply: {"done", 1 if the caller is a new participant | 0, number of the finding, 1 if it is new | 0}
--   | {"missing"}: there is no such hypothesis | {"unknown"} | {"completed"} | {"full", "participants" | "findings"}

-- @include common

local category, digest, finding, weight, weighted, question, answer, tested, result = unpack(ARGV, 6, 14)
local refused = refusal()
if refused then return refused end
local known = redis.call('HGET', FINDINGS, 'd' .. digest)
-- A test counts again if another one has overturned its result since.
local is_overturned = tested ~= '' and redis.call('HGET', FINDINGS, 's' .. tested) ~= result
if known and not is_overturned then return { 'done', 0, tonumber(known), 0 } end
if tested ~= '' and not redis.call('ZSCORE', KEY.sessionCategory(id, 'hypothesis'), tested) then
  return { 'missing' }
end
if is_full() then return { 'full', 'participants' } end
if tonumber(redis.call('HGET', SESSION_KEY, SESSION.findings) or 0) >= MAX_FINDINGS then
  return { 'full', 'findings' }
end

local number = redis.call('HINCRBY', SESSION_KEY, SESSION.findings, 1)
local of = category .. ':' .. who
redis.call('HSET', FINDINGS, number, numbered(number, finding), 'd' .. digest, number, 'o' .. number, of)
redis.call('ZADD', KEY.sessionCategory(id, category), number, number)
redis.call('HINCRBY', MEMBERS, 'n:' .. of, 1)
redis.call('HINCRBY', MEMBERS, 'w:' .. of, weight)
redis.call('HINCRBY', MEMBERS, 'c:' .. of, weighted)
if tested ~= '' then redis.call('HSET', FINDINGS, 's' .. tested, result) end
if question ~= '' then
  redis.call('HSET', QUESTIONS, question, '{"finding":"' .. number .. '",' .. string.sub(answer, 2))
  redis.call('ZREM', ASKING, question)
end
local is_new = add_participant('')
keep()
return { 'done', is_new, number, 1 }
