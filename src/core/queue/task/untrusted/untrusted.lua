-- The mark of untrusted work. A lazy module (see common.lua).
--
-- A mark is JSON as `markJson` in untrusted/rules.ts writes it. It is edited as a string, because cjson rejects some
-- strings and does not keep the order of fields. Its source has no unescaped quote, and task ids have no comma.

-- @include core/queue/task/common
-- @include keep-mark

local MAX_VIA = 8

-- -> the mark that task `id` passes on
local function passed_on(id, mark)
  local rest, omitted = string.match(mark, '^(.*),"omitted":(%d+)}$')
  rest, omitted = rest or string.sub(mark, 1, -2), tonumber(omitted) or 0
  local source, listed = string.match(rest, '^(.*),"via":%[(.*)%]$')
  local via = {}
  for quoted in string.gmatch(listed or '', '[^,]+') do
    via[#via + 1] = quoted
  end
  via[#via + 1] = '"' .. id .. '"'
  if #via > MAX_VIA then
    table.remove(via, 2)
    omitted = omitted + 1
  end
  return (source or rest)
    .. ',"via":['
    .. table.concat(via, ',')
    .. ']'
    .. (omitted > 0 and ',"omitted":' .. digits(omitted) or '')
    .. '}'
end

-- Marks a task, and returns the mark if it was stored. Its body gets a copy, which its messages and dead letters then
-- carry. Of two such fields in JSON, readers take the last.
local function set(id, mark)
  if not keep_mark(KEY.task(id), TASK.untrusted, mark) then return nil end
  local body = redis.call('GET', KEY.body(id))
  if body then redis.call('SET', KEY.body(id), string.sub(body, 1, -2) .. ',"untrusted":' .. mark .. '}') end
  return mark
end

return { passed_on = passed_on, set = set }
