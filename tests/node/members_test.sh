#!/bin/sh
# Every node of a cluster is replaced by another one while somebody writes, real processes on loopback: nothing acknowledged is lost.
# shellcheck disable=SC2086  # lists of words
# usage: members_test.sh QUORATE QUORATE_NODE
set -u
. "$(dirname "$0")/common.sh"
quorate=$(realpath "$1") || exit 1
node=$(realpath "$2") || exit 1
work=$(mktemp -d) || exit 1
cd "$work" || exit 1
alone=''

end() {
  [ -z "$alone" ] || kill $alone 2>/dev/null
  wait
  [ ! -e other/cluster.json ] || "$quorate" dev down --wipe --dir other >/dev/null
  [ ! -e quorate-dev/cluster.json ] || "$quorate" dev down --wipe >/dev/null
  cd / && rm -rf "$work"
}
trap end EXIT

expect 0 up "$quorate" dev up --port 17301
[ "$failures" -eq 0 ] || exit 1  # nothing more would work
export QUORATE_AT=127.0.0.1:17301,127.0.0.1:17302,127.0.0.1:17303,127.0.0.1:17304,127.0.0.1:17305,127.0.0.1:17306,127.0.0.1:17307
expect 0 'a strong write' "$quorate" put strong kept
expect 0 'an eventual write' "$quorate" put --ns carts eventual kept

# ---- what makes no sense
expect 0 'who is there' "$quorate" members; says out '127.0.0.1:17403'
expect 1 'nobody of that number' "$quorate" members remove 9; says err 'node 9 is not a member'
expect 1 'a member is no newcomer' "$quorate" members replace 2 2 127.0.0.1:17402
expect 1 'nowhere' "$quorate" members add 8 nowhere; says err 'HOST:PORT'
expect 64 'no such verb' "$quorate" members nix
expect 78 'a wiped node does not begin anew by itself' "$node" run --node 2 --members 2=127.0.0.1:17410 --client-listen 127.0.0.1:17310 --admin-listen 127.0.0.1:17510 --data none

# ---- each in its turn, in the midst of writes
"$quorate" dev load --seconds 12 >load 2>&1 &
load=$!
for one in 1 2 3; do
  expect 0 "replaces $one" "$quorate" dev replace "$one" --gently
done
wait "$load" || { fail 'writes were lost'; cat load >&2; }
expect 0 'all are new' "$quorate" dev status; says out '17306'
expect 1 'a number is used once' "$quorate" members add 1 127.0.0.1:17401; says err 'node ID 1 belonged to a removed member'
for one in 17304 17305 17306; do
  expect 0 "strong at $one" "$quorate" get --at "127.0.0.1:$one" strong; says out kept
  expect 0 "eventual at $one" "$quorate" get --at "127.0.0.1:$one" --ns carts eventual; says out kept
done
expect 0 'a disk is lost' "$quorate" dev replace 5
expect 0 'until it is out' "$quorate" members --watch
expect 0 'starts again' "$quorate" dev restart all
expect 0 'switches' "$quorate" ns mode carts strong --watch; says out 'strong, steady'

# ---- one of them goes for good, without being replaced
expect 0 'removes 4' "$quorate" members remove 4
expect 0 'until it is out' "$quorate" members --watch
expect 0 'two are left' "$quorate" members --at 127.0.0.1:17306; grep -q 17404 out && fail '4 is still a member'
expect 0 'writes with two' "$quorate" put --at 127.0.0.1:17306 two left

# ---- who was away while others were replaced knows nobody who is new, and nobody new knows that it is back
expect 0 'another cluster' "$quorate" dev up --dir other --port 17321
expect 0 'strong only' "$quorate" ns drop carts --at 127.0.0.1:17321
expect 0 'one is away' "$quorate" dev kill 3 --dir other
expect 0 'another one is replaced' "$quorate" dev replace 1 --gently --dir other
expect 0 'and the third begins anew, though not all are up' "$quorate" dev restart 2 --dir other
expect 0 'it is found' "$quorate" dev restart 3 --dir other
expect 0 'it follows' "$quorate" put --at 127.0.0.1:17323 back again
expect 0 'that was it' "$quorate" dev down --wipe --dir other

# ---- after a disaster a cluster grows from one node again
expect 0 down "$quorate" dev down
places=6=127.0.0.1:17406,8=127.0.0.1:17408
rescue="--cluster rescue --members $places"
expect 0 'what is left' "$node" alone quorate-dev/node6 $rescue --node 6 --data six
expect 0 'a newcomer' "$node" join $rescue --node 8 --data eight
"$node" run $rescue --node 6 --data six --client-listen 127.0.0.1:17306 --admin-listen 127.0.0.1:17506 2>six.log &
alone=$!
"$node" run $rescue --node 8 --data eight --client-listen 127.0.0.1:17308 --admin-listen 127.0.0.1:17508 2>eight.log &
alone="$alone $!"
export QUORATE_AT=127.0.0.1:17306
tries=0
until "$quorate" members add 8 127.0.0.1:17408 >out 2>err; do
  tries=$((tries + 1))
  [ "$tries" -lt 100 ] || { fail 'nobody asks it in'; cat err six.log >&2; break; }
  sleep 0.2
done
expect 0 'until it is in' "$quorate" members --watch
expect 0 'it has everything' "$quorate" get --at 127.0.0.1:17308 two; says out left
expect 0 'the members of before are not asked' "$quorate" members; grep -q 17407 out && fail '7 is a member'

[ "$failures" -eq 0 ] || exit 1
echo 'members_test: passed'
