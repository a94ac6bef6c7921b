-- Takes over a thread for a new attempt of its task.
--
-- ARGV[5..]: name and version of the graph, token of the attempt
-- Reply: "open" | "stale": a newer attempt owns it | {graph}: a different graph started it

-- @include common

local graph, token = ARGV[5], ARGV[6]
if is_stale(token) then return 'stale' end
local known = redis.call('HGET', STATE, '#graph')
if known and known ~= graph then return { known } end
redis.call('HSET', STATE, '#graph', graph, '#token', token)
keep(thread, retention_ms)
return 'open'
