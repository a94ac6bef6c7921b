-- What a script needs to make tasks ready or end them: common.lua, and the modules that its functions load.

-- @include common
-- @lazy order
-- @lazy upstream
-- @lazy core/queue/admission/grace
-- @policies modules
