#!/bin/sh
# Generates a random value for each missing secret, and keeps existing values. Usage: sh secrets.sh compose/.env
# The secrets are the empty variables in FILE.example, and one password for each pool in the adjacent agents.yaml.
set -eu
umask 077
random() { od -An -N24 -tx1 /dev/urandom | tr -d ' \n'; }
# The lines of a file, without the carriage returns and the byte order mark that editors on Windows add.
lines() { LC_ALL=C sed "1s/^$(printf '\357\273\277')//; s/$(printf '\r')\$//" "$1"; }
for file; do
  pools=$(dirname "$file")/agents.yaml
  from=$file
  [ -e "$file" ] || from=$file.example
  # A failure of lines() within a pipeline would go unnoticed, and the file would lose its values.
  for input in "$from" "$file.example"; do lines "$input" >/dev/null; done
  # Secrets are filled in where they are, because later lines may refer to them. Other empty values are dropped.
  lines "$from" | while IFS= read -r line || [ -n "$line" ]; do
    if ! printf '%s\n' "$line" | grep -q '^[A-Z0-9_]*=$'; then
      printf '%s\n' "$line"
    elif lines "$file.example" | grep -qx "$line" && ! lines "$from" | grep -q "^$line."; then
      echo "$line$(random)"
    fi
  done >"$file.new"
  {
    lines "$file.example" | sed -n 's/^\([A-Z_]*\)=$/\1/p'
    [ ! -e "$pools" ] || sed -n 's/^ *- *{* *id: *\([a-z0-9_-]*\).*/muster_pool_\1_password/p' "$pools" | tr a-z- A-Z_
  } | while read -r name; do
    grep -q "^$name=" "$file.new" || echo "$name=$(random)" >>"$file.new"
  done
  mv "$file.new" "$file"
done
