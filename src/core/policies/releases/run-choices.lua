-- The releases that a run has chosen: one for each service, under the capability of the task that started first.

-- -> { state, submitted_at, choices: { { capability, release }, ... } }
local runs = {}
local function read_run(id)
  if runs[id] then return runs[id] end
  local run = HMGET(KEY.run(id), RUN.releases, RUN.submitted_at, RUN.state)
  local choices = {}
  for capability, release in string.gmatch(run.releases or '', '(%S+)=(%S+)') do
    table.insert(choices, { capability = capability, release = release })
  end
  runs[id] = { state = run.state, submitted_at = run.submitted_at, choices = choices }
  return runs[id]
end

-- `choice`: one of the run's choices. `release`: nil withdraws it.
local function set_choice(id, choice, release, capability)
  if choice.release then
    redis.call('SREM', KEY.releaseRuns(choice.release), encode_run_choice(id, choice.capability))
  end
  if release then redis.call('SADD', KEY.releaseRuns(release), encode_run_choice(id, capability)) end
  choice.release, choice.capability = release, capability
  local entries = {}
  for _, each in ipairs(read_run(id).choices) do
    if each.release then entries[#entries + 1] = each.capability .. '=' .. each.release end
  end
  redis.call('HSET', KEY.run(id), RUN.releases, table.concat(entries, ' '))
end
