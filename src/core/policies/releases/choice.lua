-- Decides which release runs a task. docs/guides/releases.md states the rules. Part of lazy.pins.

-- @include core/queue/task/common
-- @include run-choices

local function is_ready(release, needs)
  for _, kind in ipairs(lazy.routes.ready_for(needs)) do
    if kind.release == release then return true end
  end
  return false
end

-- Whether the release of a parent or run applies to a task. The pools of one deployment join one after the other, so
-- work that is older than a separate deployment keeps its release while that has an agent.
local function extends_to(task, release, caller, submitted_at)
  if not lazy.routes.could_run(release, task) then return false end
  local since = lazy.routes.apart_since(release, caller, task.capability)
  return not since
    or tonumber(submitted_at) < since and is_ready(release, lazy.routes.needs_like(task.capability, task.requires))
end

-- The tasks that a handler adds to its own run follow that handler instead.
local function follows_run(id, task)
  return task.in_run and not task.release and not task.assigned_to and split(task.parent or '') ~= split(id)
end

local function choice_for(id, task)
  local begun = read_run((split(id)))
  for _, choice in ipairs(begun.choices) do
    if choice.release and extends_to(task, choice.release, choice.capability, begun.submitted_at) then return choice end
  end
end

-- A replay chooses again. So does a run that has no result yet when its release is rolled back.
local function release_of_run(id, task)
  local choice = follows_run(id, task) and not task.deaths and choice_for(id, task)
  if not choice or lazy.routes.has_rejected(choice.release, task) then return nil end
  if lazy.routes.service_of(choice.release, task.capability).percent > 0 then return choice.release end
  local run = HMGET(KEY.run((split(id))), RUN.done, RUN.failed)
  return run.done ~= run.failed and choice.release or nil
end

-- Only while the parent runs, or a chain of handlers that submit their successors would never leave its release.
local function release_of_parent(task)
  if not task.parent or task.detached or task.deaths then return nil end
  local parent = HMGET(KEY.task(task.parent), TASK.state, TASK.ran_on, TASK.capability, TASK.submitted_at)
  local release = parent.state == 'running' and parent.ran_on ~= '' and parent.ran_on
  return release and extends_to(task, release, parent.capability, parent.submitted_at) and release
end

-- For work that began without a release, the oldest release has the most similar code.
local function adopting_release(task, needs)
  if not task.suspensions or task.deaths or (task.ran_on or '') ~= '' then return nil end
  local oldest
  for _, kind in ipairs(lazy.routes.ready_for(needs)) do
    local service = kind.release and lazy.routes.service_of(kind.release, task.capability)
    if service and service.percent == 100 and (not oldest or service.firstSeenAt < oldest.firstSeenAt) then
      oldest = service
    end
  end
  return oldest and oldest.name ~= lazy.routes.standing_of(needs).current and oldest.name
end

local function drawn_canary(id, task, needs)
  local canary = not needs.version and lazy.routes.standing_of(needs).canary
  if not canary or has_gates() and lazy.gates.is_blocking('capability:' .. task.capability .. '/' .. canary.name) then
    return nil
  end
  local root = task.root or split(id)
  local key = task.order_key or task.parent and redis.call('HGET', KEY.task(root), TASK.order_key) or root
  return tonumber(string.sub(redis.sha1hex(canary.name .. ' ' .. key), 1, 6), 16) % 100 < canary.percent and canary.name
end

-- A handoff or a replay may have moved the task to another service. The missing offer alone does not show that, because
-- Redis may have lost the release.
local function has_left_service(id, task)
  if lazy.routes.has_offered(task.release, task.capability) then return false end
  local moves = HMGET(KEY.task(id), TASK.handed_over, TASK.deaths)
  return moves.handed_over or moves.deaths
end

-- The only agent that may run the task may have moved to another release.
local function valid_pin(id, task)
  if not task.release or has_left_service(id, task) then return nil end
  if not task.assigned_to then return task.release end
  local actual = lazy.routes.release_at(task.capability, task.assigned_to, task.release)
  return (actual == nil or actual == task.release) and task.release
end

local function needs_of(id, task)
  local capability, tags, needs_like = task.capability, task.requires, lazy.routes.needs_like
  local pin = valid_pin(id, task) or task.waits_for_release and release_of_run(id, task)
  if pin or task.assigned_to then return needs_like(capability, tags, pin, nil, nil, task.assigned_to) end
  local needs = (tags or task.version or task.rejected_by)
      and needs_like(capability, tags, nil, task.version, task.rejected_by)
    or lazy.routes.needs_of_new_work(capability)
  if not has_releases() then return needs end
  local release = adopting_release(task, needs) or release_of_run(id, task) or release_of_parent(task)
  if not (release and is_ready(release, needs)) then release = drawn_canary(id, task, needs) end
  return release and needs_like(capability, tags, '~' .. release) or needs
end

-- The release whose breakers apply to a task. -> name | nil | false
local function release_for(id, task)
  local needs = needs_of(id, task)
  if needs.agent then return needs.release or lazy.routes.release_at(task.capability, needs.agent) end
  return needs.release or lazy.routes.standing_of(needs).current
end

-- Records the release on which an attempt starts. -> that release | ''
local function started(id, task, holder)
  local release = lazy.routes.traits_of(holder).release or nil
  if
    (tonumber(task.attempt) or 0) > 0
    and not task.first_release
    and task.ran_on
    and task.ran_on ~= (release or '')
  then
    redis.call('HSET', KEY.task(id), TASK.first_release, task.ran_on)
  end
  if not follows_run(id, task) then return release or '' end
  local run, choice = split(id), choice_for(id, task)
  if release and not choice then
    choice = { capability = task.capability }
    table.insert(read_run(run).choices, choice)
  end
  if choice and (choice.release ~= release or task.deaths) then set_choice(run, choice, release, task.capability) end
  return release or ''
end

local function run_ended(id)
  for _, choice in ipairs(read_run(id).choices) do
    if choice.release then
      redis.call('SREM', KEY.releaseRuns(choice.release), encode_run_choice(id, choice.capability))
    end
  end
end
