#!lua flags=allow-oom
-- Releases tickets that a task owns. Their locks go to those who are next.
--
-- ARGV[3..]: task, tickets
release_owned(ARGV[3], { unpack(ARGV, 4) })
