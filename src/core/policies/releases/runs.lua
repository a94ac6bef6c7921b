-- Reads a page of the unfinished runs of a release. Removes the entries of runs that versions before 0.5 ended.
--
-- ARGV[3..]: release, cursor, the size of a page
-- Reply: next cursor, {{id, capability}, ...}

-- @include core/registry/common
-- @include run-choices

local release, cursor, size = unpack(ARGV, 3, 5)
local next_cursor, members = unpack(redis.call('SSCAN', KEY.releaseRuns(release), cursor, 'COUNT', size))
local found = {}
for _, member in ipairs(members) do
  local id, capability = decode_run_choice(member)
  if read_run(id).state == 'running' then
    found[#found + 1] = { id, capability }
  else
    redis.pcall('SREM', KEY.releaseRuns(release), member)
  end
end
return { next_cursor, found }
