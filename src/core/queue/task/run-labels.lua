-- A run has each added label on which its tasks agree. A lazy module (see common.lua).
--
-- RUN.added_labels also names the labels on which they disagree, so that the run does not get those again.

-- @include common

local MAX_ADDED = 32

-- `entries`: a list of {name, value}.
return function(run, entries)
  local stored = HMGET(KEY.run(run), RUN.state, RUN.labels, RUN.added_labels)
  if not stored.state then return end
  local labels, names, is_added = decode_labels(stored.labels or '{}'), cjson.decode(stored.added_labels or '[]'), {}
  for _, name in ipairs(names) do
    is_added[name] = true
  end
  for _, entry in ipairs(entries) do
    local name, value = entry[1], entry[2]
    if is_added[name] then
      if labels[name] ~= value then labels[name] = nil end
    elseif not labels[name] and #names < MAX_ADDED then
      labels[name], names[#names + 1], is_added[name] = value, name, true
    end
  end
  if #names == 0 then return end
  local json = next(labels) and cjson.encode(labels) or '{}'
  redis.call('HSET', KEY.run(run), RUN.labels, json, RUN.added_labels, cjson.encode(names))
end
