#!/bin/sh
# Three real processes on loopback, as a user runs them: killed, cut off, switched, stopped and started again.
# usage: cluster_test.sh QUORATE QUORATE_NODE
set -u
. "$(dirname "$0")/common.sh"
quorate=$(realpath "$1") || exit 1
node=$(realpath "$2") || exit 1
work=$(mktemp -d) || exit 1
cd "$work" || exit 1
port=17001
export QUORATE_AT=127.0.0.1:17001,127.0.0.1:17002,127.0.0.1:17003

end() {
  [ ! -e quorate-dev/cluster.json ] || "$quorate" dev down --wipe >/dev/null
  cd / && rm -rf "$work"
}
trap end EXIT
at() { # NODE WORDS...: asks that node alone
  one=$1
  shift
  "$quorate" "$@" --at "127.0.0.1:1700$one"
}

# ---- a node by itself
mkdir empty
least="--node 1 --members 1=127.0.0.1:17101"
expect 78 'nothing was begun' "$node" run $least --data empty; says err 'empty: holds no data'
expect 78 'no settings' "$node" run; says err 'node: not set'
expect 64 'no such verb' "$node" nix; says err 'nix: unknown subcommand'
expect 0 'begins' "$node" init $least --data one
expect 0 'is sound' "$node" check one; says out 'as it was written'
expect 78 'begins once' "$node" init $least --data one; says err 'one: '
expect 78 'is another node' "$node" run --node 2 --members 1=127.0.0.1:17101,2=127.0.0.1:17102 --data one
expect 0 'prints its settings' "$node" config $least --data one; says out '"heartbeat_ms": 100'
expect 0 'lists them' "$node" options; says out 'client_listen'
expect 0 'says which it is' "$node" --version; says out 'quorate-node '

# ---- what keeps it from starting is no failed disk, and an event of its log
for verb in run --check-config; do
  for file in --users-file --peer-secret-file '--client-key key --client-certificate' --config; do
    expect 78 "$verb: $file" "$node" $verb $least --data one $file nix; says err 'nix: '; says err 'No such file'
  done
  expect 78 "$verb: a folder" "$node" $verb $least --data one --config one; says err 'one: Is a directory'
done
expect 78 'an event' "$node" run $least --data one --users-file nix; says err '"event":"node.failed","why":"nix: No such file or directory","code":78}'
# Root may read everything but for this.
as_owner=''
[ "$(id -u)" -ne 0 ] || as_owner='setpriv --bounding-set=-dac_override,-dac_read_search'
chmod 0 one/log
expect 78 'may not read' $as_owner "$node" run $least --data one; says err 'one/log: Permission denied'
expect 78 'nor check' $as_owner "$node" check one; says err 'one/log: Permission denied'
chmod 700 one/log

# ---- a cluster
expect 69 'nobody is there' "$quorate" get a; says err 'connect to'
expect 69 'no cluster' "$quorate" dev status; says err 'quorate dev up'
expect 0 up "$quorate" dev up --port $port; says out 'leads default'
[ "$failures" -eq 0 ] || exit 1  # nothing more would work
expect 0 'up again' "$quorate" dev up --port $port
expect 69 'a port is taken' "$node" run $least --data one; says err 'listen on 127.0.0.1:17101: Address already in use'
for one in 1 2 3; do expect 0 "write at $one" at $one put "key$one" "value$one"; done
for one in 1 2 3; do
  expect 0 "read at $one" at $one get key2
  says out value2
done
expect 1 'not there' "$quorate" get nix
expect 0 range "$quorate" range key1 key3 --json; says out '"value2"'
expect 0 status "$quorate" status; says out 'carts'

# ---- whoever leads is killed under load
"$quorate" dev load --seconds 8 >load 2>&1 &
load=$!
sleep 2
expect 0 'kill the leader' "$quorate" dev kill leader; says out 'down'
sleep 2
expect 0 'start it again' "$quorate" dev up --port $port
wait $load || { fail 'something was lost'; cat load >&2; }
says load '0 missing'

# ---- cut off, a strong namespace refuses and an eventual one goes on
expect 0 'cut off' "$quorate" dev partition 3; says out 'node 3 is partitioned'
# If it led, its first write was in the log before it knew: nobody can say what becomes of that one.
refuses() { at 3 put a 1 2>&1 | grep -q 'CLUSTERDOWN NOQUORUM ns=default'; }
refuses || refuses || refuses || fail 'a node without a quorum does not say so'
expect 0 'eventual' at 3 put apart yes --ns carts
expect 0 'the others' at 1 put a 2
expect 0 heal "$quorate" dev heal
converged() { [ "$(at 1 get apart --ns carts 2>/dev/null)" = yes ]; }
for _ in $(seq 100); do converged && break; sleep 0.1; done
converged || fail 'what was written apart did not come to the others'

# ---- from one mode to the other and back
expect 0 check "$quorate" ns mode carts strong --check; says out 'nothing blocks it'; says out 'round trips'
expect 0 switch "$quorate" ns mode carts strong
is_strong() { "$quorate" ns mode carts strong 2>/dev/null | grep -q OK; }
for _ in $(seq 100); do is_strong && break; sleep 0.1; done
is_strong || fail 'the namespace did not become strong'
expect 0 'kept' "$quorate" get apart --ns carts; says out yes
expect 0 'back' "$quorate" ns mode carts eventual; says out OK
expect 1 'no such namespace' "$quorate" ns info nix; says err NONAMESPACE

# ---- a stranger under a member's number is sent away, and the member goes on
all=1=127.0.0.1:17101,2=127.0.0.1:17102,3=127.0.0.1:17103
elsewhere="--peer-listen 127.0.0.1:17191 --client-listen 127.0.0.1:17091 --admin-listen 127.0.0.1:17291"
for one in 1 2; do
  stranger="--cluster dev --node $one --members $all --data stranger$one $elsewhere"
  expect 0 'a stranger begins' "$node" init $stranger
  expect 65 'and is sent away' timeout 30 "$node" run $stranger
done
expect 0 'all are there' "$quorate" dev up --port $port; says out 'leads default'
for one in 1 2; do
  [ ! -e quorate-dev/node$one/REFUSED ] || fail "the stranger has put node $one out"
  expect 0 "and node $one answers" at $one get key1; says out value1
done

# ---- a disk that is put back is noticed, and its node recovers
expect 0 down "$quorate" dev down
cp -r quorate-dev/node1 old1
expect 0 'up once more' "$quorate" dev up --port $port
expect 0 'write' "$quorate" put a 3
expect 0 down "$quorate" dev kill 1
rm -r quorate-dev/node1 && mv old1 quorate-dev/node1
expect 0 'put back' "$quorate" dev up --port $port
expect 0 'it has the write' at 1 get a; says out 3
says quorate-dev/node1.log node.old_disk
expect 0 'the cluster takes writes' at 2 put a 2

# ---- a wiped one may not start again under its old number
expect 0 down "$quorate" dev kill 1
rm -r quorate-dev/node1
expect 0 'begun anew' "$node" init --cluster dev --node 1 --members $all --data quorate-dev/node1
expect 69 'wiped' "$quorate" dev up --port $port; says err 'node 1 has exited'
expect 65 'stays out, too' timeout 30 "$node" run --cluster dev --node 1 --members $all --data quorate-dev/node1

# ---- stopped and started
expect 0 down "$quorate" dev down
for one in 2 3; do
  tail -n 1 quorate-dev/node$one.log | grep -q node.ended || fail "node $one did not end in order"
done
# Both read the old folder, and leave it as it is.
sums() { find quorate-dev/node2 quorate-dev/node3 -type f -exec cksum {} + | sort; }
sums >before
for one in 2 3; do expect 0 check "$node" check quorate-dev/node$one; says out 'as it was written'; done
expect 0 'goes on alone' "$node" alone quorate-dev/node2 --cluster rescue --node 2 --members 2=127.0.0.1:17102 --data alone
expect 0 'what is left' "$node" check alone
sums | cmp - before || fail 'a check or a rescue has changed what it read'
expect 69 'up but for one' "$quorate" dev up --port $port
for _ in $(seq 100); do at 2 get a >/dev/null 2>&1 && break; sleep 0.1; done  # the others are on their way
expect 0 'read' at 2 get a; says out 2
expect 64 'usage' "$quorate" dev kill; says err 'expected'
expect 0 'down for good' "$quorate" dev down --wipe
[ ! -e quorate-dev ] || fail 'its data is gone'

[ "$failures" -eq 0 ] || exit 1
echo ok
