#!lua flags=allow-oom
-- Removes an instance that was declared dead. It stays if it has rejoined, or if it holds a task from a late claim:
-- without a lease entry, no manager would rescue that task.
--
-- ARGV[3]: instance
-- Reply: 1 | 0: the instance stays, or was unknown

-- @include common
-- @include core/policies/releases/traits

local instance = ARGV[3]
if lease_of(instance) > now then return 0 end
if redis.call('EXISTS', KEY.held(instance)) == 1 then return 0 end
redis.call('HDEL', KEY.owners, instance)
redis.call('HDEL', KEY.lent, instance)
redis.call('HDEL', KEY.stalled, instance)
forget_traits(instance)
return redis.call('ZREM', KEY.instances, instance)
