#!lua flags=allow-oom
-- Changes a release that a run has chosen.
--
-- ARGV[3..]: run, capability, from: a release, to: a release | ''
-- Reply: 0

-- @include core/registry/common
-- @include run-choices

local id, capability, from, to = unpack(ARGV, 3, 6)
redis.call('SREM', KEY.releaseRuns(from), encode_run_choice(id, capability))
for _, choice in ipairs(read_run(id).choices) do
  if choice.capability == capability and choice.release == from then
    set_choice(id, choice, to ~= '' and to or nil, capability)
  end
end
return 0
