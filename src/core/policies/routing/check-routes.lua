-- Makes the first task of each route due. A lazy module.

-- @include waiting

return check_routes
