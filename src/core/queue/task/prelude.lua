-- What a script needs to make tasks ready or end them: common.lua, and the modules that its functions load.

-- @include common
-- @lazy core/queue/submit/order
-- @lazy core/queue/graph/upstream
-- @lazy core/queue/attempt/grace
-- @policies modules
