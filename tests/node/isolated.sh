#!/bin/sh
# Runs a test of real nodes in network and PID namespaces of its own. Every port on its loopback interface is free, so any
# number of tests and checkouts can run at once, and the kernel kills the nodes that the test leaves behind.
# Where namespaces are not permitted, a lock makes the user's tests run one at a time instead.
#
# usage: isolated.sh COMMAND [ARGUMENT...]
#        isolated.sh --available      exit 0 if namespaces are permitted
set -eu

PATH=$PATH:/usr/sbin:/sbin
namespaces='--net --pid --fork --kill-child --mount-proc'
[ "$(id -u)" -eq 0 ] || namespaces="$namespaces --map-root-user"

available() {
  # shellcheck disable=SC2086  # a list of flags
  unshare $namespaces ip link set lo up 2>/dev/null
}

if [ "$1" = --available ]; then
  available
elif available; then
  # The shell stays as process 1: it reaps orphaned nodes, and the test receives signals like any other process.
  # shellcheck disable=SC2086,SC2016  # a list of flags; expanded by the inner shell
  exec unshare $namespaces sh -c 'ip link set lo up && "$@"; exit $?' sh "$@"
else
  exec flock --close "${TMPDIR:-/tmp}/quorate-test-ports-$(id -u).lock" "$@"
fi
