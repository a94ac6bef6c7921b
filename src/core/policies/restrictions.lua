-- Whether any policy restricts tasks in this installation. The policies ask here, so that they share one command.

-- Whether the installation has none of the keys that restrict a task. The usual case takes one command.
local restrictions, gate_keys, release_keys
local function is_unrestricted()
  restrictions = restrictions
    or redis.call('EXISTS', KEY.paused, KEY.openBreakers, KEY.releases, KEY.backlogCaps, KEY.waitlists)
  return restrictions == 0
end
-- Whether a capability is paused or a breaker is open. Otherwise no gate can be closed.
local function has_gates()
  gate_keys = gate_keys or is_unrestricted() and 0 or redis.call('EXISTS', KEY.paused, KEY.openBreakers)
  return gate_keys > 0
end
local function has_releases()
  release_keys = release_keys or is_unrestricted() and 0 or redis.call('EXISTS', KEY.releases)
  return release_keys > 0
end
