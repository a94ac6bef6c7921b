#!/bin/sh
# Publishes one task. Usage: publish_task.sh ID CAPABILITY PARAMETERS_JSON   (AMQP_URL, MUSTER_PREFIX)
# amqp-publish sets no message_id, so the id is in the body. It supports neither confirms nor `mandatory`, so it can
# succeed although the task is lost. Verify with `muster task show ID`, and repeat it if necessary: the id prevents duplicates.
set -eu
amqp-publish --url="$AMQP_URL" --exchange="${MUSTER_PREFIX:-muster}.task" --routing-key="task.$2.p2" \
  --persistent --content-type=application/json \
  --body="{\"id\":\"$1\",\"capability\":\"$2\",\"parameters\":$3}"
