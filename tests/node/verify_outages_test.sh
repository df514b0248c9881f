#!/bin/sh
# The outages and restores of `quorate verify` meet every fate of a write, and notice one that they did not make.
# usage: verify_outages_test.sh QUORATE
set -eu
quorate=$(realpath "$1")
work=$(mktemp -d)
cd "$work"
"$quorate" verify --phases 1 --seconds 1 --port 17501 >out || { cat out quorate-verify/*.log; exit 1; }
many='[1-9][0-9][0-9]*'
for outage in 'switch without' 'fallback on'; do
  grep "^$outage .* $many writes visible, $many overwritten, $many listed, none lost; [1-9]" out || { cat out; exit 1; }
done
for copy in paused stopped; do
  grep "^old disk .* $copy: $many writes visible, $many listed, $many lost that only the discarded disk held" out || { cat out; exit 1; }
done

# Another client writes a key.
"$quorate" verify --phases 1 --seconds 1 --port 17501 --json >out 2>&1 &
verify=$!
until grep -q '"mode":"strong"' out; do kill -0 $verify; sleep 0.1; done
until "$quorate" put foreign 1 --ns without-1 --dir quorate-verify >/dev/null 2>&1; do kill -0 $verify; sleep 0.1; done
code=0
wait $verify || code=$?
if [ $code -ne 1 ] || ! grep '"outages":.*PHANTOM: .*foreign' out; then
  echo "FAILED: the write went unnoticed; the exit code is $code"
  cat out
  exit 1
fi
cd / && rm -rf "$work"
