#!/bin/sh
# Merges the shard reports in FOLDER (see shard.sh) into report.json, report.xml (JUnit) and report.txt, and prints the last.
# usage: merge.sh FOLDER
# environment: QUORATE_SIM, the simulator (default: build/sim/quorate-sim).
# exit code: the same as for an unsharded run; 64 if a shard or the directory is missing.
set -u

[ $# -eq 1 ] || {
  echo 'usage: merge.sh FOLDER' >&2
  exit 64
}
folder=$1
sim=${QUORATE_SIM:-build/sim/quorate-sim}
[ -d "$folder" ] || {
  printf 'merge.sh: no directory "%s"\n' "$folder" >&2
  exit 64
}
set -- "$folder"/shard-*.json
[ -e "$1" ] || {
  printf 'merge.sh: no shard-*.json in "%s"\n' "$folder" >&2
  exit 64
}
"$sim" merge "$@" --json "$folder/report.json" --junit "$folder/report.xml" >"$folder/report.txt"
code=$?
cat "$folder/report.txt"
exit "$code"
