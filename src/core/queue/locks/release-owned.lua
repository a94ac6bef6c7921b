#!lua flags=allow-oom
-- Releases task-owned tickets, and grants their locks to the next waiters.
--
-- ARGV[3..]: task, tickets

-- @include common
-- @include locks

release_owned(ARGV[3], { unpack(ARGV, 4) })
