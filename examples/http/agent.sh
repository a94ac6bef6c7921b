#!/bin/sh
# An HTTP agent that needs only curl. It returns the size of each task in bytes. Usage: agent.sh AGENT_ID CAPABILITY
set -eu
api="${API_URL:-http://127.0.0.1:8009}" # set API_KEY too if the API requires credentials

call() { # METHOD PATH BODY
  curl -sS --fail-with-body -X "$1" "$api$2" -H 'content-type: application/json' --data-binary "$3" \
    ${API_KEY:+-H "authorization: Bearer $API_KEY"}
}
field() { # NAME JSON: the first value with that name
  printf '%s' "$2" | grep -o "\"$1\":\"\{0,1\}[^\",}]*" | head -n 1 | sed 's/^[^:]*:"\{0,1\}//'
}
register() {
  joined=$(call POST /register "{\"agent_id\":\"$1\",\"agent_name\":\"$1\",\"capabilities\":[{\"name\":\"$2\"}]}") || return 1
  instance=$(field instance "$joined")
}

until register "$1" "$2"; do sleep 1; done
agent=$1 # a signal may arrive inside a function, which has its own $1
trap 'call DELETE "/agents/$agent" "{}"; exit 0' INT TERM
while :; do
  # 'holding' is empty, so a task whose claim response was lost is returned again. An open claim is also a heartbeat.
  if ! claimed=$(call POST "/agents/$1/claim" "{\"instance\":\"$instance\",\"holding\":[],\"wait_seconds\":${WAIT_SECONDS:-30}}"); then
    case $claimed in *AGENT_NOT_FOUND*) register "$1" "$2" || sleep 1 ;; *AGENT_REPLACED*) exit 1 ;; *) sleep 1 ;; esac
    continue
  fi
  id=$(field id "$claimed")
  [ -n "$id" ] || continue
  result="{\"instance\":\"$instance\",\"token\":$(field token "$claimed"),\"output\":{\"bytes\":${#claimed}}}"
  call POST "/agents/$1/tasks/$id/complete" "$result" >/dev/null || echo "Task $id has ended or belongs to another attempt." >&2
done
