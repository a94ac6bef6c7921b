#!/bin/sh
# The shell agent of release 0.2, which starts its tasks unasked. It returns the size of each task in bytes. Arguments: AGENT_ID CAPABILITY
set -eu
prefix="${MUSTER_PREFIX:-muster}"

report() { # TYPE FIELDS
  amqp-publish --url="$AMQP_URL" --exchange="$prefix.result" --routing-key="$1" --persistent \
    --content-type=application/json --body="{\"type\":\"$1\",$2}"
}

if [ "${3:-}" = take ]; then # called by amqp-consume below, with the task on standard input; exit code 0 acknowledges it
  body=$(cat)
  # amqp-consume does not pass properties, so the id must be in the body. Messages from Muster begin with it.
  id=$(printf '%s' "$body" | tr '\n' ' ' | sed -n 's/^ *{ *"id": *"\([^"]*\)".*/\1/p')
  if [ -z "$id" ]; then
    # A report without an id is refused, and its dead letter names the missing field.
    report task.started "\"agent_id\":\"$1\",\"task\":$body"
    exit 0
  fi
  about="\"task_id\":\"$id\",\"agent_id\":\"$1\""
  report task.started "$about,\"task\":$body"
  report task.completed "$about,\"output\":{\"bytes\":${#body}}"
  exit 0
fi

report agent.register "\"agent\":{\"agent_id\":\"$1\",\"agent_name\":\"$1\",\"capabilities\":[{\"name\":\"$2\"}]}"
while sleep 30; do report agent.heartbeat "\"agent_id\":\"$1\""; done >/dev/null 2>&1 &
beating=$!
trap 'kill $beating $! 2>/dev/null; report agent.leave "\"agent_id\":\"$1\""; exit 0' INT TERM

# This agent takes only one priority class. A manager declares the queue after the registration, so retry until it exists.
while :; do
  amqp-consume --url="$AMQP_URL" --queue="$prefix.task.$2.p2" --prefetch-count=1 "$0" "$1" "$2" take 2>/dev/null &
  wait $! || sleep 0.2
done
