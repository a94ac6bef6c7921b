-- The limits of a task or a declaration, with weights other than 1: 'customer:Acme,openai=1200'.

-- @include base/redis/digits

-- -> { { key, weight }, ... }
local function decode_uses(text)
  local uses = {}
  for key, weight in string.gmatch(text, '([^,=]+)=?(%d*)') do
    uses[#uses + 1] = { key = key, weight = tonumber(weight) or 1 }
  end
  return uses
end

local function encode_uses(uses)
  local texts = {}
  for n, use in ipairs(uses) do
    texts[n] = use.weight == 1 and use.key or use.key .. '=' .. digits(use.weight)
  end
  return table.concat(texts, ',')
end

-- `texts`: a list of encoded uses. -> each key once, in the order of its first use, with its largest weight
local function merge_uses(texts)
  local merged, by_key = {}, {}
  for _, use in ipairs(decode_uses(table.concat(texts, ','))) do
    local earlier = by_key[use.key]
    if earlier then
      earlier.weight = math.max(earlier.weight, use.weight)
    else
      merged[#merged + 1], by_key[use.key] = use, use
    end
  end
  return merged
end
