-- The limits that agents declare on a capability, which the task scripts apply (limits/declared.lua).
--
-- In effect is the union of the declarations of the agents that offer the capability. It outlasts the last of them, so
-- that tasks stay limited across a restart.

-- @include common
-- @include core/policies/limits/uses-codec

-- `texts`: such as 'customer:Acme,openai=1200'. -> each key once, sorted, with its largest weight
local function union_of(texts)
  local uses = merge_uses(texts)
  table.sort(uses, function(a, b) return a.key < b.key end)
  return encode_uses(uses)
end

-- Call it after changing the offers of the capability. `text`: the agent's declaration | '' none.
local function declare_limits(capability, agent, text)
  local own, offers = KEY.limitDeclarations(capability), KEY.offers(capability)
  local current = redis.call('HGET', KEY.declaredLimits, capability)
  if not current and text == '' then return end
  if text == '' then
    redis.call('HDEL', own, agent)
  else
    redis.call('HSET', own, agent, text)
  end
  if redis.call('EXISTS', offers) == 0 then return end
  -- Usually all agents agree, and one of them proves that nothing has changed.
  local other, sample = unpack(redis.call('HRANDFIELD', own, 1, 'WITHVALUES'))
  if
    other
    and redis.call('HEXISTS', offers, other) == 1
    and union_of({ sample }) == current
    and union_of({ current, text }) == current
  then
    return
  end
  local stored, texts = redis.call('HGETALL', own), {}
  for i = 1, #stored, 2 do
    -- The declaration may remain of an agent that release 0.1 has deregistered.
    if redis.call('HEXISTS', offers, stored[i]) == 1 then
      texts[#texts + 1] = stored[i + 1]
    else
      redis.call('HDEL', own, stored[i])
    end
  end
  if #texts > 0 then
    redis.call('HSET', KEY.declaredLimits, capability, union_of(texts))
  else
    redis.call('HDEL', KEY.declaredLimits, capability)
  end
  -- Tasks may wait for tokens that they no longer need.
  for _, use in ipairs(decode_uses(current or '')) do
    redis.call('ZADD', KEY.refills, 'XX', digits(now), use.key)
  end
end
