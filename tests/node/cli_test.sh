#!/bin/sh
# What users of the command line meet: help, wrong words, busy ports, Ctrl-C, nodes that are away.
# usage: cli_test.sh QUORATE
set -u
. "$(dirname "$0")/common.sh"
quorate=$(realpath "$1") || exit 1
work=$(realpath "$(mktemp -d)") || exit 1
cd "$work" || exit 1
stranger='' # a process that is no node
unset QUORATE_AT
export QUORATE_CALLED_AS=quorate

end() {
  for folder in quorate-dev one; do
    [ ! -e $folder/cluster.json ] || "$quorate" dev down --wipe --dir $folder >/dev/null
  done
  [ -z "$stranger" ] || kill "$stranger"
  cd / && rm -rf "$work"
}
trap end EXIT
is() { [ "$(cat "$1")" = "$2" ] || { fail "$1 is not: $2"; cat "$1" >&2; }; }
# Every line of out is JSON, and of the last one this is true.
json() {
  python3 -c 'import json, sys; values = [json.loads(line) for line in sys.stdin]; it = values[-1]; assert eval(sys.argv[1]), it' \
    "$1" <out || fail "out: $1"
}
part() { kill "$stranger"; stranger=''; }
whole_json() { python3 -c 'import json, sys; it = json.load(sys.stdin); assert eval(sys.argv[1]), it' "$1" <out || fail "out: $1"; }

# ---- words
expect 0 '' "$quorate" --version; says out 'quorate '
expect 0 '' "$quorate" version --json; whole_json 'it["name"] == "quorate"'
expect 0 '' "$quorate" -h; says out 'dev partition'; says out 'exit codes'
expect 0 '' "$quorate" ns mode --help; says out 'quorate ns mode carts strong --watch'
grep -q 'dev partition' out && fail 'the help of one verb is about others'
expect 64 '' "$quorate" nix; says err 'quorate help'
expect 64 '' "$quorate" put key; says err 'quorate help put'
expect 64 '' "$quorate" put --nix value; says err 'put it after --'
expect 64 '' "$quorate" bench --rate 2000000000; says err 'at most'
expect 64 '' "$quorate" bench --random-percent 101; says err 'at most 100'
expect 64 '' "$quorate" bench --distribution normal; says err 'uniform or zipfian'
expect 64 '' "$quorate" bench preload --rate 100; says err 'every key once'
expect 64 '' "$quorate" verify --phases 0; says err 'at least'
expect 69 '' "$quorate" get key; says err 'start a local cluster with `quorate dev up`'
expect 69 '' "$quorate" get key --json; is err ''; whole_json 'it["exit"] == 69 and "refused" in it["error"]'
"$quorate" version 2>err >/dev/full
[ $? -eq 74 ] || fail 'nobody hears that the output is lost'

# ---- whoever is interrupted while a cluster is made can go on, or wipe it
for seconds in 0.02 0.05 0.1 0.2; do
  timeout -s INT $seconds "$quorate" dev up --port 18101 >/dev/null
  expect 0 '' "$quorate" dev up --port 18101
  expect 0 '' "$quorate" dev down --wipe
  (timeout -s KILL $seconds "$quorate" dev up --port 18101; true) >/dev/null 2>&1
  [ ! -e quorate-dev/cluster.json ] || expect 0 '' "$quorate" dev down --wipe
done

# ---- two who make the same one
"$quorate" dev up --port 18101 >first 2>&1 &
expect 0 '' "$quorate" dev up --port 18101; [ "$(grep -c ' up' out)" -eq 3 ] || fail 'not all are up'
wait $! || { fail 'the first one is disturbed'; cat first >&2; }
expect 0 '' "$quorate" dev down --wipe

# ---- folders of others, and of nobody
mkdir -p theirs/node4 gone
touch theirs/node4/mine
expect 1 '' "$quorate" dev up --dir theirs --port 18101; says err 'node4 already exists'
[ "$(ls theirs theirs/node4 | grep -c .)" -eq 4 ] || fail 'what others have is not as it was'
(cd gone && rmdir ../gone && "$quorate" dev up 2>"$work/err")
[ $? -eq 69 ] || { fail 'a folder that was deleted'; cat err >&2; }

mkdir "o'brien"
cp "$(dirname "$quorate")/../../node/quorate-node" "o'brien"
QUORATE_CACHE_MB=64 expect 0 '' "$quorate" dev up --nodes 1 --port 18101 --dir one --program "o'brien/quorate-node"; is err ''
expect 0 '' "$quorate" dev down --wipe --dir one

# ---- a cluster that stands is what it is
QUORATE_NIX=1 expect 0 '' "$quorate" dev up --port 18101; says err 'ignoring QUORATE_NIX: it is not a node setting'; says out 'quorate dev load'
expect 64 '' "$quorate" dev up --port 18111; says err 'with ports starting at 18101'; says err 'quorate dev down --wipe'
expect 64 '' "$quorate" dev up --nodes 5; says err 'of 3 nodes'
expect 64 '' "$quorate" dev up --program /bin/true; says err 'are still running'
expect 69 '' "$quorate" dev up --dir one --port 18099; says err 'port 18101 of node 3 is in use by the node with data directory'
[ ! -e one ] || fail 'a cluster without ports was made'
expect 69 '' "$quorate" verify --port 18101; says err 'is in use by'
[ ! -e quorate-verify ] || fail 'verify has left a folder'
expect 0 '' "$quorate" status; says out 18201 # the cluster of this folder
mkdir elsewhere
(cd elsewhere && "$quorate" put there yes --dir ../quorate-dev >/dev/null) || fail 'no cluster by its folder'

# ---- who its nodes are, and who is not one of them
ln -s quorate-dev link
expect 0 '' "$quorate" dev status --dir link; [ "$(grep -c ' up' out)" -eq 3 ] || fail 'not found by another name'
mv quorate-dev renamed
expect 1 '' "$quorate" dev down --wipe --dir renamed; says err 'node 1 is still running'
mv renamed quorate-dev
if [ "$(id -u)" -eq 0 ] && unshare -m true 2>err; then
  # shellcheck disable=SC2016  # for the other shell
  expect 0 '' unshare -m sh -ec 'json=$(cat quorate-dev/cluster.json); mount -t tmpfs tmpfs "$1"; cd "$1"; mkdir quorate-dev
    echo "$json" >quorate-dev/cluster.json; "$2" dev kill all' - "$work" "$quorate"
fi
expect 0 '' "$quorate" dev status; [ "$(grep -c ' up' out)" -eq 3 ] || fail 'nodes of another folder of that name were killed'
(trap '' XFSZ; ulimit -f 0; "$quorate" dev partition 3 2>&1) | cat >out; says out 'cluster.json: File too large'
expect 0 '' "$quorate" dev status; grep -q partitioned out && fail 'it was not written down'

# ---- keys and values
expect 0 '' "$quorate" put five --5
expect 0 '' "$quorate" put -- --six '--json'
expect 0 '' "$quorate" get -- --six; is out --json
expect 0 '' "$quorate" put seven "$(printf 'a\377')"
expect 0 '' "$quorate" get seven --json; whole_json 'it == {"base64": "Yf8="}'
expect 0 '' "$quorate" ns history default; says out 'off'
expect 1 '' "$quorate" get nix; is out ''; says err 'no such key'
expect 1 '' "$quorate" get nix --json; is out null
expect 0 '' "$quorate" range f t; is out "$(printf 'key    value\nfive   --5\nseven  a\\xff')"
expect 0 '' "$quorate" range f --limit 1; says err 'continue from seven'
expect 0 '' "$quorate" range x; is out ''; says err 'no keys in this range'

# ---- a switch
expect 0 '' "$quorate" ns mode carts strong --check; says out 'nothing blocks it'
expect 0 '' "$quorate" ns mode carts strong --watch; says out 'strong, steady'
grep -qE 'writes paused for [0-9.]*[1-9][0-9.]* ms' out || fail 'no pause was measured'
expect 0 '' "$quorate" ns mode carts strong --check; says out 'already strong'
expect 0 '' "$quorate" ns mode carts eventual --watch --json; json 'it["done"] and it["write_pause_ms"] > 0'
expect 0 '' "$quorate" dev partition 3
expect 0 '' "$quorate" dev status; says out 'up, partitioned'
expect 1 '' "$quorate" ns mode carts strong --check; says out 'node 3 is unreachable'
expect 1 '' "$quorate" ns mode carts strong; says err 'the switch was aborted'
expect 1 '' "$quorate" ns mode carts strong --watch; says err 'the switch was aborted'; says err 'node 3'
expect 1 '' "$quorate" ns mode carts strong --watch --json; json 'not it["done"] and it["because_of"][0]["member"] == 3'
expect 0 '' "$quorate" ns info carts; says out 'aborted: a member was unreachable'; says out 'waits for node 3'
grep -q _ out && fail 'ns info prints a raw field name'
expect 0 '' "$quorate" ns info carts --json; whole_json 'it["last_given_up"] == "member-away" and it["replicas"]["keeps_waste"] == 3'
expect 0 '' "$quorate" dev restart 3 # it is cut off still
expect 0 '' "$quorate" dev heal

# ---- a node that is paused
expect 0 '' "$quorate" dev pause 2
expect 69 '' "$quorate" dev up; says err 'node 2 is paused; `quorate dev resume 2`'
expect 1 '' "$quorate" dev heal; says err 'quorate dev resume 2'
expect 0 '' "$quorate" dev restart 1
expect 0 '' "$quorate" bench --seconds 1 --clients 6; says err '18102: timed out'; says out 'ops/s'
expect 0 '' "$quorate" dev resume 2

# ---- one that is down
"$quorate" bench --seconds 2 --clients 6 >bench 2>&1 &
sleep 1
expect 0 '' "$quorate" dev kill 3
wait $!; says bench 'ops/s'; says bench 'first error: connection lost'
python3 -c 'import signal; signal.pause()' run --cluster dev --node 3 --data "$work/quorate-dev/node3" &
stranger=$!
expect 1 '' "$quorate" dev kill 3; says err 'is not running'
part
expect 0 '' "$quorate" dev restart 1
expect 0 '' "$quorate" dev heal; says out 'node 3 is down'
expect 0 '' "$quorate" bench --seconds 1 --clients 6 --rate 500 --json; says err 'skipping a node'; whole_json 'it["rate"] == 500 and it["errors"] == 0'
expect 0 '' "$quorate" bench --seconds 1 --clients 2 --depth 4 --wait 1 --json; whole_json 'it["a_second"] > 0'
expect 1 '' "$quorate" bench --seconds 3 --clients 1 --wait 5 --ns carts; says err 'fewer members'
expect 0 '' "$quorate" bench get --seconds 1 --clients 2 --stale
expect 0 '' "$quorate" ns create preloaded strong
expect 0 '' "$quorate" bench preload --ns preloaded --keys 300 --clients 7 --depth 4 --size 20 --random-percent 50 --json
whole_json 'it["sent"] == 300 and it["errors"] == 0'
expect 0 '' "$quorate" range --ns preloaded --limit 1000 --json; whole_json 'set(it[0][::2]) == {f"key:{i}" for i in range(300)}'
expect 0 '' "$quorate" bench ycsb-b --ns preloaded --keys 300 --distribution zipfian --seconds 1 --clients 2 --wait 1 --seed 7 --json
whole_json 'it["a_second"] > 0 and it["misses"] == 0 and it["seed"] == 7'
expect 0 '' "$quorate" bench get --ns preloaded --keys 600 --seconds 1 --clients 2; says out 'found no key'
expect 0 '' "$quorate" ns drop preloaded; says out 'dropped the namespace'
expect 1 '' "$quorate" bench --ns nix; says err NONAMESPACE

# ---- what load says when nodes stay away
"$quorate" dev load --seconds 6 >load 2>&1 &
load=$!
sleep 2
expect 0 '' "$quorate" dev kill 1
wait $load
[ $? -eq 69 ] || fail 'nobody can say what became of the strong writes'
says load 'cannot check them now'
grep -q '^carts .* acknowledged, 0 missing' load || { fail 'nothing is said of the eventual ones'; cat load >&2; }
expect 0 '' "$quorate" dev restart all
"$quorate" dev load --seconds 6 >load 2>&1 &
load=$!
sleep 2
expect 0 '' "$quorate" dev partition 1
expect 0 '' "$quorate" dev up; says out partitioned
expect 0 '' "$quorate" range --limit 1
sleep 1
expect 0 '' "$quorate" dev kill 1
wait $load || { fail 'what waits on a disk is not lost'; cat load >&2; }
says load 'only at 127.0.0.1:18101'
expect 0 '' "$quorate" dev kill all; grep -q up out && fail 'one is left'
expect 69 '' "$quorate" dev load --seconds 1 --json; whole_json '[one["acknowledged"] for one in it] == [0, 0]'

# ---- a node is replaced, and whoever does so is interrupted
expect 0 '' "$quorate" dev heal
expect 0 '' "$quorate" dev up
mkdir quorate-dev/node4
expect 1 '' "$quorate" dev replace 3; says err 'node4 already exists'
rmdir quorate-dev/node4
python3 -c 'import signal, socket; it = socket.create_server(("127.0.0.1", 18104)); print(flush=True); signal.pause()' >ready &
stranger=$!
until [ -s ready ]; do sleep 0.02; done
expect 69 '' "$quorate" dev replace 3; says err 'port 18104 of node 4 is in use'
part
expect 0 '' "$quorate" dev status; [ "$(grep -c ' up' out)" -eq 3 ] || fail 'a node was killed in vain'
for seconds in 0.05 0.2; do
  last=$("$quorate" dev status | awk '$1 ~ /^[0-9]/ { last = $1 } END { print last }')
  (timeout -s KILL $seconds "$quorate" dev replace "$last"; true) >/dev/null 2>&1
  expect 0 '' "$quorate" dev up
  ! grep -q "^$last " out || expect 0 '' "$quorate" dev replace "$last"
  expect 0 '' "$quorate" dev status; [ "$(grep -c ' up' out)" -eq 3 ] || { fail "interrupted after $seconds s"; cat out >&2; }
done
touch quorate-dev/mine
expect 0 '' "$quorate" dev down --wipe --json; whole_json 'it["wiped"]'
[ "$(ls quorate-dev)" = mine ] || fail 'what somebody else has there stays, and nothing else'

[ "$failures" -eq 0 ] || exit 1
echo ok
