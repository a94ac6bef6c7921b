#!lua flags=allow-oom
-- Sets the expiry time of a thread, or deletes it.
--
-- ARGV[5]: ms from now | '' to delete it

-- @include common

if ARGV[5] == '' then
  delete(thread)
elseif redis.call('ZSCORE', THREADS, thread) then
  keep(thread, tonumber(ARGV[5]))
end
return 1
