-- A message cannot be taken out of RabbitMQ, so it can outlive the record of its task. Its reader would then take the
-- task for new or lost, and run it. A lazy module.
--
-- Invariant: a task that leaves Redis has a tombstone in each place that may still have a message of it, and no message
-- from that place stores the task. A place is a capability, for all messages that name it, or COPIES, for the copies
-- in the ingest queue. A new publication of the same id has a new copy, which is how the id can be used again.
--
-- The score of a tombstone is the time from which an empty queue proves that no message remains. KEY.drained has the
-- latest such proof, so a task whose queues keep up needs no tombstone.

local COPIES = '#copies'
-- A message may be in an inbox, in the delay ladder or unacknowledged for this long after its task has ended. Only a
-- duplicate remains of a completed task. Any other message may be held until RabbitMQ's consumer timeout.
local DUPLICATE_MS, MESSAGE_MS = 600000, 3600000
-- Added to the score of a task that did not complete. The AMQP priority of its message can keep that queued while later
-- ones are delivered, so only empty queues remove its tombstone.
local UNTIL_EMPTY = 1e13

local tombstones = {}

local function text_of(ms) return string.format('%.0f', ms) end
-- A digest, because the id may belong to an erased tenant.
local function entry_of(id) return string.sub(redis.sha1hex(id), 1, 20) end

local drained = {}
local function add(place, id, score)
  drained[place] = drained[place] or tonumber(redis.call('HGET', KEY.drained, place))
  if not drained[place] then
    drained[place] = 0
    redis.call('HSET', KEY.drained, place, 0)
  end
  if score % UNTIL_EMPTY <= drained[place] then return end
  redis.call('ZADD', KEY.tombstones(place), 'GT', text_of(score), entry_of(id))
end

-- For a published task that gets no record, because it is merged or refused.
function tombstones.add_unstored(id, capability) add(capability, id, now + MESSAGE_MS + UNTIL_EMPTY) end

-- Call before the record of a task is deleted.
function tombstones.add(id)
  local task = HMGET(
    KEY.task(id),
    TASK.state,
    TASK.capability,
    TASK.moved_from,
    TASK.handed_from,
    TASK.submitted_priority,
    TASK.finished_at,
    TASK.due_at,
    TASK.fingerprint
  )
  if not task.state then return end
  -- Up to release 0.7, a retry had a message in the delay ladder until `due_at`.
  local ended_at = math.max(tonumber(task.finished_at) or now, tonumber(task.due_at) or 0)
  local is_consumed = task.state == 'completed' and not task.moved_from and not task.submitted_priority
  local score = ended_at + (is_consumed and DUPLICATE_MS or MESSAGE_MS + UNTIL_EMPTY)
  local capabilities = task.capability .. ' ' .. (task.moved_from or '') .. ' ' .. (task.handed_from or '')
  for capability in string.gmatch(capabilities, '%S+') do
    add(capability, id, score)
  end
  if task.fingerprint then add(COPIES, id, now) end
end

-- Unlike a tombstone, the mark of an erasure is permanent, and bars the id from every entrance.
function tombstones.is_erased(id)
  local function is_marked_erased(name) return redis.call('SISMEMBER', KEY.erased, entry_of(name)) == 1 end
  local run = string.match(id, '^([^.]+)%.')
  return is_marked_erased(id) or run and is_marked_erased(run)
end

function tombstones.has(id, place) return redis.call('ZSCORE', KEY.tombstones(place), entry_of(id)) end

-- Whether a message belongs to a task that has ended and left Redis. `options`: see submission-codec.lua.
function tombstones.covers(id, capability, options)
  local score = tombstones.has(id, options.is_new_copy and COPIES or capability)
  -- A message that joined its waitlist later is a new publication.
  if score then return (tonumber(options.waitlisted_at) or 0) < tonumber(score) % UNTIL_EMPTY end
  -- Release 0.7 listed some obsolete messages instead, in a key that expires.
  return not options.is_new_copy and redis.call('ZSCORE', KEY.oldTombstones, id .. ' ' .. options.message) and true
end

-- The managers have caught up with the ingest queue. Until `valid_until`, a copy counts as a new publication.
function tombstones.clear_copies(valid_until)
  redis.call('ZREMRANGEBYSCORE', KEY.tombstones(COPIES), '-inf', text_of(valid_until))
  redis.call('HSET', KEY.drained, COPIES, text_of(valid_until))
end

-- `busy`: the classes whose queues had messages at the time `at`, as digits.
function tombstones.clear(capability, at, busy)
  local key = KEY.tombstones(capability)
  if busy == '' then
    redis.call('ZREMRANGEBYSCORE', key, text_of(UNTIL_EMPTY), text_of(UNTIL_EMPTY + at))
    redis.call('HSET', KEY.drained, capability, text_of(at))
  end
  for class in string.gmatch(busy, '%d') do
    at = math.min(at, tonumber(redis.call('GET', KEY.delivered(capability .. '.p' .. class))) or 0)
  end
  redis.call('ZREMRANGEBYSCORE', key, '-inf', text_of(at))
end

-- Forgets the proofs from before `useless_before`. -> the capabilities with a tombstone that empty queues would remove
function tombstones.due(useless_before)
  local found, places = {}, redis.call('HGETALL', KEY.drained)
  for i = 1, #places, 2 do
    local place, key = places[i], KEY.tombstones(places[i])
    if redis.call('EXISTS', key) == 0 then
      if tonumber(places[i + 1]) < useless_before then redis.call('HDEL', KEY.drained, place) end
    elseif place ~= COPIES then
      local count = redis.call('ZCOUNT', key, '-inf', text_of(now))
        + redis.call('ZCOUNT', key, text_of(UNTIL_EMPTY), text_of(UNTIL_EMPTY + now))
      if count > 0 then found[#found + 1] = place end
    end
  end
  return found
end

return tombstones
