-- Gives up a question that the caller has claimed and not answered.
--
-- ARGV[6]: question: digest
-- Reply: {"done", 0, 1 if the caller had claimed it | 0} | {"unknown"} | {"completed"}

-- @include common

local question = ARGV[6]
local refused = refusal()
if refused then return refused end
local stored = redis.call('HGET', QUESTIONS, question)
local asked = stored and cjson.decode(stored)
if not asked or asked.finding or asked.by ~= who then return { 'done', 0, 0 } end
redis.call('HDEL', QUESTIONS, question)
redis.call('ZREM', ASKING, question)
keep()
return { 'done', 0, 1 }
