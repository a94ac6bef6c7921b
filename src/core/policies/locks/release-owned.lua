#!lua flags=allow-oom
-- Releases task-owned tickets, and grants their locks to the next waiters.
--
-- ARGV[3..]: task, tickets

-- @include common
-- @include locks

local task, tickets = ARGV[3], { unpack(ARGV, 4) }
release_owned(task, tickets)
