#!/bin/sh
# Prints the first seed for a suite.
# usage: seed_of_commit.sh [COMMIT]   derive it from the commit ID (default: HEAD), so that a rebuild repeats the same
#                                     runs and the next commit tries new ones
#        seed_of_commit.sh --fresh    draw a random one, for nightly runs; log it, so that the suite can be repeated
# exit code: 64 if there is no such commit.
set -eu

if [ "${1-}" = --fresh ]; then
  # Nine digits at most, like those that quorate-sim draws itself.
  bits=$(od -A n -N 4 -t u4 /dev/urandom | tr -d ' ')
  echo $((bits % 1000000000))
  exit 0
fi
root=$(CDPATH='' cd -- "$(dirname -- "$0")/../.." && pwd)
commit=${1-HEAD}
# What is an id already need not be known here: a shallow clone may not have it.
case $commit in
  *[!0-9a-f]* | '') id=$(git -C "$root" rev-parse --verify --quiet "$commit^{commit}") || id='' ;;
  *) id=$commit ;;
esac
if [ "${#id}" -lt 8 ]; then
  printf 'seed_of_commit.sh: no commit "%s"\n' "$commit" >&2
  exit 64
fi
printf '%d\n' "0x$(printf '%.8s' "$id")"
