#!/bin/sh
# Starts a Sentinel for the primary named `muster`. Sentinel stores what it learns in its configuration file, which must survive restarts.
set -eu
umask 077
conf=/data/sentinel.conf
{
  if [ -e "$conf" ]; then
    sed '/^sentinel auth-pass /d' "$conf"
  else
    echo 'dir /data'
    echo 'port 26379'
    echo 'sentinel resolve-hostnames yes'
    echo 'sentinel announce-hostnames yes'
    echo "sentinel announce-ip $REDIS_ANNOUNCE"
    echo "sentinel monitor muster $REDIS_PRIMARY 6379 2"
    echo 'sentinel down-after-milliseconds muster 5000'
    echo 'sentinel failover-timeout muster 30000'
  fi
  # Written at every start: with an outdated password, a Sentinel cannot promote a replica.
  echo "sentinel auth-pass muster $REDISCLI_AUTH"
} >"$conf.new"
mv "$conf.new" "$conf"
exec redis-server "$conf" --sentinel
