-- Ends tasks and releases their dependents.

-- @include core/queue/task/common
-- @include core/queue/task/run-indexes
-- @lazy core/queue/waits/suspended
-- @lazy core/queue/task/untrusted/untrusted

-- By id: the state and reason of each task that this call ended, and its mark if it is untrusted.
local ended_as, reasons_of_ended, marks_of_ended = {}, {}, {}
-- Set by scripts that end many tasks, to buffer the changes to `retention` and to the sets of running tasks.
local collected_ends
-- By run: the number of unfinished tasks (`left`), and the unwritten increments of its counters (`ended`, `failed`).
local run_counts = {}

local function write_run_count(run, counts)
  local key = KEY.run(run)
  if counts.ended > 0 then redis.call('HINCRBY', key, RUN.done, counts.ended) end
  if counts.failed > 0 then redis.call('HINCRBY', key, RUN.failed, counts.failed) end
  run_counts[run] = nil
end

-- Must be called at the end of a script that sets `collected_ends`.
local function write_collected_ends()
  write_index('SREM', collected_ends.held)
  write_index('ZADD', collected_ends.retention)
  for run, counts in pairs(run_counts) do
    lazy.write_run_count(run, counts)
  end
end

-- Counts a finished task in its run, and finishes the run after its last task.
local function count_ended(run, has_failed)
  local counts = run_counts[run]
  if not counts then
    local known = HMGET(KEY.run(run), RUN.total, RUN.done)
    counts = { left = (tonumber(known.total) or 0) - (tonumber(known.done) or 0), ended = 0, failed = 0 }
    run_counts[run] = counts
  end
  counts.left, counts.ended = counts.left - 1, counts.ended + 1
  if has_failed then counts.failed = counts.failed + 1 end
  if counts.left == 0 or not collected_ends then write_run_count(run, counts) end
  if counts.left == 0 then finish_run(run) end
end

-- Caches of the blocked tasks read by this call and of their numbers of pending dependencies, because many tasks in a
-- batch may share a dependent.
local blocked, open_count = {}, {}

-- By id: the caller that has cancelled a task.
local cancelled_by = {}

-- Adds the event of a task's end to the outbox, if a durable queue receives it. -> 1 if it does | nil
local function owe_end(id, task, state, reason)
  local event = 'task.' .. state
  -- The event of a death that has a dead letter is published with that.
  if not has_durable_reader(event) or state == 'dead' and not ended_by_dependency(state, reason) then return nil end
  local data = { task = id, capability = task.capability }
  if state == 'cancelled' then
    data.reason, data.by = reason, cancelled_by[id]
  elseif state == 'dead' then
    data.reason, data.attempt, data.error = reason, 0, reason
  elseif reason and reason ~= '' then
    data.attempt, data.agent, data.duration_ms = 0, '', 0
  else
    data = nil
  end
  owe_event(id, event, data)
  return 1
end
local has_readers

-- A task has been stored as ended, or is being deleted. `task`: its record from before. `is_stopping`: see end_task.
-- @hook ended(id, task, is_stopping)

-- Ends a task. If it may have dependents, adds its id to `parents`, which the caller passes to release_dependents.
-- `output` and `err`: JSON or nil. `task`: the result of read_task, if already read. `field`: the name of `output` in
-- the outcome, if it is not 'output'. `is_stopping`: it keeps what it holds for its grace period (grace.lua).
-- -> 1 if a manager publishes the event of this end | nil
local function end_task(id, state, reason, output, err, parents, task, field, is_stopping)
  local key = KEY.task(id)
  task = task or read_task(id)
  redis.call('HSET', key, TASK.state, state, TASK.finished_at, NOW, TASK.reason, reason or '')
  ended_as[id], reasons_of_ended[id], marks_of_ended[id] = state, reason, task.untrusted
  if task.state == 'ready' then
    redis.call('ZREM', KEY.ready(task.priority), id)
    -- Count the message left in the queue, so that a manager can purge the queue if no agent consumes it.
    if not task.withheld_by and not task.listed_in then redis.call('HINCRBY', KEY.leftovers, task.capability, 1) end
  elseif task.state == 'scheduled' or task.state == 'retrying' then
    redis.call('ZREM', KEY.timers, id)
  elseif task.state == 'running' then
    local held = KEY.held(task.holder)
    if collected_ends then
      collect(collected_ends.held, held, id)
    else
      redis.call('SREM', held, id)
    end
  elseif task.state == 'blocked' then
    blocked[id], open_count[id] = nil, nil
    -- A reopened task waits for the same dependencies and approval.
    if not lazy.can_reopen(state, reason) then redis.call('UNLINK', KEY.open(id)) end
  end
  if task.listed_in then lazy.unlist(id, task) end
  if task.cached then redis.call('UNLINK', KEY.endLog(id)) end
  if task.state == 'suspended' then
    lazy.suspended.forget_waiting(id, task)
  elseif task.cached then
    lazy.forget_targets(id, task)
  end
  if task.approval then lazy.stop_asking(id, task.approval) end
  if task.awaited then awaited_ends[#awaited_ends + 1] = id end
  -- A manager publishes the dead letter. A task that ended because of a dependency gets none, because only the
  -- dependency can be redriven.
  if state == 'dead' and not lazy.ended_by_dependency(state, reason) then
    redis.call('HINCRBY', key, TASK.deaths, 1)
    redis.call('ZADD', KEY.burying, now, id)
    lazy.index_outcome(id, task, true)
  elseif reason == 'refused' then
    lazy.index_outcome(id, task)
  end
  if task.reply then lazy.add_reply(id, task.reply, now) end
  if task.timeout or task.deadline_at then redis.call('ZREM', KEY.deadlines, id) end
  if task.start_by then redis.call('ZREM', KEY.expiring, id) end
  if task.unique and task.replaces then lazy.remember_holder(id, task.replaces, state == 'completed') end
  if task.unique then lazy.release_unique(id, task.unique) end
  if task.order_key and not is_stopping then lazy.order.leave(id, task.order_key) end
  policies.ended(id, task, is_stopping)

  local head = '"id":"' .. id .. '","status":"' .. state .. '","attempt":' .. (task.attempt or 0)
  -- Valid names contain no characters that need JSON escaping.
  if task.suspensions then head = head .. ',"suspensions":' .. task.suspensions end
  if task.holder then head = head .. ',"agent":"' .. task.holder .. '"' end
  if reason and reason ~= '' then head = head .. ',"reason":"' .. reason .. '"' end
  if err then head = head .. ',"error":' .. err end
  if task.untrusted then head = head .. ',"untrusted":' .. task.untrusted end
  -- The same string serves as the stored outcome and the notice, because the output may be large.
  local outcome = output and ('{' .. head .. ',"' .. (field or 'output') .. '":' .. output .. '}')
    or ('{' .. head .. '}')
  redis.call('SET', KEY.outcome(id), outcome)
  if output and #output > NOTICE_BYTES then outcome = '{' .. head .. ',"fetch":true}' end
  if task.owner ~= '' or task.watched then notify_watchers(id, task.owner, task.watched, outcome) end

  if task.in_run then
    lazy.count_ended(split(id), is_failure(state, reason))
    parents[#parents + 1] = id
  else
    local retention = KEY.retention
    if collected_ends then
      collect(collected_ends.retention, retention, digits(now + RETENTION), id)
      if is_archiving() then collect(collected_ends.retention, KEY.archiveDue, NOW, id) end
    else
      redis.call('ZADD', retention, now + RETENTION, id)
      if is_archiving() then redis.call('ZADD', KEY.archiveDue, NOW, id) end
    end
  end
  if has_readers == nil then has_readers = redis.call('EXISTS', KEY.eventReaders) == 1 end
  return has_readers and lazy.owe_end(id, task, state, reason) or nil
end

-- Ends a blocked task because its dependency `parent` is dead or cancelled. With rule 's' (skip) it is cancelled, and
-- otherwise it ends in the same state.
local function end_dependent(id, capability, rule, parent, parent_state, parents, ended)
  local state, reason = 'cancelled', 'dependency_skipped'
  if rule ~= 's' then
    state = parent_state
    reason = parent_state == 'dead' and 'dependency_failed' or 'dependency_cancelled'
  end
  local err = '{"code":"'
    .. string.upper(reason)
    .. '","message":"Task '
    .. parent
    .. ' it waited for is '
    .. parent_state
    .. '."}'
  local is_announced = end_task(id, state, reason, nil, err, parents)
  ended[#ended + 1] = { id, capability, state, reason, is_announced }
end

-- @lazy fixed-outcome

-- Skips a task because its dependency `parent` was skipped. One that has failed with another dependency is skipped once
-- that is repaired, so that the order of the two ends makes no difference.
local function skip_dependent(id, task, parent, parents, ended)
  local err = '{"code":"SKIPPED","message":"Task ' .. parent .. ', on which it depends, was skipped."}'
  local outcome = { state = 'cancelled', reason = 'skipped', error = err }
  if task.state == 'blocked' then return lazy.fixed_outcome.apply(id, outcome, parents, ended) end
  redis.call('SREM', KEY.open(id), (select(2, split(parent))))
  lazy.fixed_outcome.store(id, task, outcome)
end

-- Whether a task that is past its deadline fails with a dependency in spite of the rule 'c' (continue). It can no longer
-- start, and a repair of that dependency then revives it.
local function is_too_late_to_continue(task, parent_state, parent_reason)
  local is_waiting = task.state == 'blocked' or ended_by_dependency(task.state, task.reason)
  return is_waiting and is_late(task.deadline_at) and can_reopen(parent_state, parent_reason)
end

local is_releasing

-- Moves the compensation task of a workflow that has no result to the front of its dependents. It must inherit the
-- workflow's order key before the next task gets it. -> whether there is such a task
local function put_compensation_first(id)
  local task = HMGET(KEY.task(id), TASK.state, TASK.order_key)
  if not task.order_key or task.state == 'completed' then return false end
  local list = KEY.dependents(id)
  local entries = redis.call('LRANGE', list, 0, -1)
  for n, entry in ipairs(entries) do
    if string.find(entry, '[:-]undo%-%d+$') then
      -- Redis users may not call LREM or LPUSH.
      table.insert(entries, 1, table.remove(entries, n))
      redis.call('DEL', list)
      for from = 1, #entries, 1000 do
        redis.call('RPUSH', list, unpack(entries, from, math.min(from + 999, #entries)))
      end
      return true
    end
  end
  return false
end

-- Releases up to `budget` dependents of finished tasks, or ends them according to their failure rules. The rest are
-- recorded in `releasing` for a later call.
-- `parents`: ids of finished tasks. Dependents that also end are appended to it, and to `ended` as {id, capability,
-- state, reason, the result of end_task}. Tasks that become ready are appended to `ready`.
-- -> 1 if some remain | 0, and the remaining budget
local function release_dependents(parents, budget, ready, ended)
  local i = 1
  local releasing = KEY.releasing
  if is_releasing == nil then is_releasing = redis.call('EXISTS', releasing) == 1 end
  while parents[i] and budget > 0 do
    local id = parents[i]
    local run, parent = split(id)
    local list = KEY.dependents(id)
    local asked = math.min(budget, 200)
    local dependents = redis.call('LPOP', list, digits(asked)) or {}
    local parent_state, parent_reason, mark = ended_as[id], reasons_of_ended[id], marks_of_ended[id]
    if not parent_state then
      local dependency = HMGET(KEY.task(id), TASK.state, TASK.reason, TASK.untrusted)
      parent_state, parent_reason, mark = dependency.state or 'completed', dependency.reason, dependency.untrusted
    end
    local has_passed = is_passed(parent_state, parent_reason)
    local is_stopping = parent_reason and lazy.is_still_stopping(id, parent_reason)
    mark = mark and lazy.untrusted.passed_on(id, mark)
    for _, entry in ipairs(dependents) do
      local rule, key = decode_edge(entry)
      local child = join(run, key)
      local task = blocked[child] or read_task(child)
      local waits = task.state == 'blocked'
      if waits or can_reopen(task.state, task.reason) then
        if has_passed or rule == 'c' and not lazy.is_too_late_to_continue(task, parent_state, parent_reason) then
          local open = KEY.open(child)
          local removed = redis.call('SREM', open, parent)
          if not has_passed or is_stopping and not has_undo_key(child) then
            task.continues = true
            redis.call('HSET', KEY.task(child), TASK.continues, 1)
          end
          if mark then task.untrusted = lazy.untrusted.set(child, mark) or task.untrusted end
          if waits then
            local count = open_count[child] and open_count[child] - removed or redis.call('SCARD', open)
            if count == 0 then
              blocked[child], open_count[child] = nil, nil
              if parent_state ~= 'completed' and not task.order_key and has_undo_key(child) then
                local order_key = redis.call('HGET', KEY.task(id), TASK.order_key)
                if order_key and lazy.order.inherit(child, id, order_key) then task.order_key = order_key end
              end
              unblock(child, ready, task)
            elseif count == 1 and redis.call('SISMEMBER', open, '#outcome') == 1 then
              blocked[child], open_count[child] = nil, nil
              lazy.fixed_outcome.apply_stored(child, task, parents, ended)
            elseif task.approval or task.order_key then
              -- This call and order.lua also change the open waits of the task, so its count cannot be cached.
              lazy.begin_expiration_if_free(child)
              if task.approval then ask_if_last(child, task.approval, now) end
            else
              blocked[child], open_count[child] = task, count
            end
          end
        elseif parent_reason == 'skipped' and (waits or ended_by_dependency(task.state, task.reason)) then
          lazy.skip_dependent(child, task, id, parents, ended)
        else
          redis.call('RPUSH', KEY.fallen(id), entry)
          redis.call('HINCRBY', KEY.task(child), TASK.failed_dependencies, 1)
          if waits then end_dependent(child, task.capability, rule, id, parent_state, parents, ended) end
        end
      end
    end
    budget = budget - #dependents
    -- A short read means that the list is exhausted.
    if #dependents < asked then
      if is_releasing then redis.call('ZREM', releasing, id) end
      i = i + 1
    end
  end
  local more = 0
  while parents[i] do
    if put_compensation_first(parents[i]) then release_dependents({ parents[i] }, 1, ready, ended) end
    if redis.call('EXISTS', KEY.dependents(parents[i])) == 1 then
      redis.call('ZADD', releasing, now, parents[i])
      more, is_releasing = 1, true
    elseif is_releasing then
      redis.call('ZREM', releasing, parents[i])
    end
    i = i + 1
  end
  return more, budget
end
