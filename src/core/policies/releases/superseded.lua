-- Finds the capabilities whose new work goes to another release than that of an agent.
--
-- ARGV[3..]: instance, capabilities
-- Reply: those capabilities

-- @include core/registry/common
-- @lazy core/policies/releases/routes

local instance = ARGV[3]
local found = {}
for i = 4, #ARGV do
  local capability = ARGV[i]
  if lazy.routes.is_superseded(instance, capability) then found[#found + 1] = capability end
end
return found
