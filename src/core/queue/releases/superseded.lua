-- Finds the capabilities whose new work goes to another release than that of an agent.
--
-- ARGV[3..]: instance, capabilities
-- Reply: those capabilities

-- @include core/queue/registry/common
-- @lazy core/queue/routes/routes

local found = {}
for i = 4, #ARGV do
  if routes().is_superseded(ARGV[3], ARGV[i]) then found[#found + 1] = ARGV[i] end
end
return found
