#!lua flags=allow-oom
-- Deletes those of these aliases whose tasks are gone.
--
-- ARGV[4..]: aliases
for i = 4, #ARGV do module(load_merges).check(ARGV[i]) end
return 0
