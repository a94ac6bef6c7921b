#!/bin/sh
# Starts Redis with the append-only file enabled and eviction disabled. The password comes from REDISCLI_AUTH and is
# written to a file that only this container can read, because command lines are visible to all users.
set -eu
umask 077
conf=/data/redis.conf
# After a failover, the current primary is in the configuration that Redis rewrote. Using REDIS_PRIMARY again would
# replicate from the replaced primary, and discard all writes since the failover.
if [ -e "$conf" ]; then
  primary=$(sed -n 's/^replicaof \([^ ]*\) .*/\1/p' "$conf")
else
  primary=${REDIS_PRIMARY:-}
fi
# A primary that was down during a failover missed it, so ask the Sentinels. Two must agree, since one may be stale too.
if [ -z "$primary" ] && [ -n "${REDIS_SENTINELS:-}" ]; then
  primary=$(
    for sentinel in $REDIS_SENTINELS; do
      REDISCLI_AUTH='' timeout 2 redis-cli -h "$sentinel" -p 26379 sentinel get-master-addr-by-name muster 2>/dev/null | sed -n '1{/ /!p;}'
    done | grep -Fvx "$REDIS_ANNOUNCE" | sort | uniq -d
  )
fi
# With an append-only file Redis ignores snapshots: it would start empty, and later overwrite dump.rdb.
if [ -e /data/dump.rdb ] && [ ! -e /data/restore.rdb ] && [ ! -e /data/appendonly.aof ] &&
  [ ! -e /data/appendonlydir/appendonly.aof.manifest ]; then
  mv /data/dump.rdb /data/restore.rdb
fi
# restore.rdb replaces the data. A temporary Redis without a port converts it to an append-only file. The snapshot and
# the previous data are kept in /data/restored-*.
if [ -e /data/restore.rdb ]; then (
  refuse() {
    echo "/data/restore.rdb was not restored: $1. No data was changed." >&2
    exit 1
  }
  [ -z "$primary" ] || refuse "this server follows $primary, whose data would replace it. Restore the primary, and remove the file here"
  unset REDISCLI_AUTH
  work=/data/restoring
  rm -rf "$work"
  mkdir "$work"
  cp /data/restore.rdb "$work/dump.rdb"
  redis-server --port 0 --unixsocket "$work/socket" --dir "$work" --save '' &
  server=$!
  await() {
    until redis-cli -s "$work/socket" info persistence 2>/dev/null | grep -q "^$1"; do
      kill -0 "$server" 2>/dev/null || refuse 'Redis cannot load it, see above. Replace it with a complete snapshot, or remove it'
      sleep 0.1
    done
  }
  await loading:0
  redis-cli -s "$work/socket" config set appendonly yes >/dev/null
  await aof_rewrite_in_progress:0
  written=$(redis-cli -s "$work/socket" info persistence | grep -Ec '^(aof_enabled:1|aof_last_bgrewrite_status:ok)' || true)
  redis-cli -s "$work/socket" shutdown nosave force
  wait "$server"
  [ "$written" = 2 ] || refuse 'Redis could not write its append-only file, see above. Check the free space of /data'
  kept=$(mktemp -d "/data/restored-$(date -u +%Y%m%dT%H%M%SZ)-XXXXXX")
  if [ -e /data/appendonlydir ]; then mv /data/appendonlydir "$kept"; fi
  mv "$work/appendonlydir" /data/
  # Last, so that an interrupted restore starts again.
  mv /data/restore.rdb "$kept/snapshot.rdb"
  rm -rf "$work"
) fi
{
  echo 'dir /data'
  echo 'appendonly yes'
  echo 'appendfsync always'
  echo 'auto-aof-rewrite-min-size 256mb'
  echo 'maxmemory-policy noeviction'
  # REDIS_MEMORY_MB is the container's limit, at which Redis would be killed. A rewrite of the append-only file may need
  # as much memory again as the data.
  if [ "${REDIS_MEMORY_MB:-0}" -gt 0 ]; then echo "maxmemory $((REDIS_MEMORY_MB * 512))kb"; fi
  echo 'aclfile /data/users.acl'
  # As escaped bytes, because a password may contain spaces and quotes.
  printf 'masterauth "%s"\n' "$(printf %s "$REDISCLI_AUTH" | od -An -v -tx1 | tr -d ' \n' | sed 's/../\\x&/g')"
  if [ -n "${REDIS_ANNOUNCE:-}" ]; then
    # Sentinels and replicas use hostnames, because IP addresses change at every start.
    echo 'replica-announce-port 6379'
    echo "replica-announce-ip $REDIS_ANNOUNCE"
    # A primary without replicas rejects writes, which a failover would lose.
    echo 'min-replicas-to-write 1'
    echo 'min-replicas-max-lag 10'
  fi
  if [ -n "$primary" ]; then echo "replicaof $primary 6379"; fi
} >"$conf.new"
# `muster access apply` saves the agents' users in this file. REDISCLI_AUTH is the password of the default user.
acl=/data/users.acl
# Redis does not replicate users, so copy them from the primary. Otherwise a failover to this replica would lock out the
# users that were created while it was down.
users=
if [ -n "$primary" ]; then
  users=$(timeout 2 redis-cli -h "$primary" -p 6379 ACL LIST 2>/dev/null | sed -n '/^user default /d; /^user /p')
fi
if [ -z "$users" ] && [ -e "$acl" ]; then users=$(sed '/^user default /d' "$acl"); fi
{
  echo "user default on #$(printf %s "$REDISCLI_AUTH" | sha256sum | cut -d ' ' -f 1) ~* &* +@all"
  printf '%s\n' "$users"
} >"$acl.new"
# An atomic replacement: if the script is killed, the previous users remain.
mv "$acl.new" "$acl"
mv "$conf.new" "$conf"
exec redis-server "$conf"
