#!/bin/sh
# Clients that people already have, against three nodes: with users, over TLS, and without.
# usage: clients_test.sh QUORATE QUORATE_NODE SOURCES BUILD
# BUILD keeps what npm has fetched.
set -eu
. "$(dirname "$0")/common.sh"
quorate=$(realpath "$1")
node=$(realpath "$2")
sources=$(realpath "$3")
modules=$(realpath "$4")/node-clients
work=$(mktemp -d)
cd "$work"
pids=''

end() {
  for pid in $pids; do kill "$pid" 2>/dev/null || true; done
  for pid in $pids; do wait "$pid" 2>/dev/null || true; done
  [ ! -e quorate-dev/cluster.json ] || "$quorate" dev down --wipe >/dev/null
  cd / && rm -rf "$work"
}
trap end EXIT

"$quorate" dev up --port 17801 >/dev/null
redis-cli -p 17801 set cli 1 | grep -q OK
[ "$(redis-cli -p 17802 incr cli)" = 2 ]
redis-benchmark -p 17803 -t set,get,incr,mset -n 2000 -c 20 -P 4 -q | grep -c 'requests per second' | grep -q 4
/usr/bin/python3 "$sources/clients/with_redis_py.py" 17801 17802 17803
/usr/bin/python3 "$sources/libraries/python_checks.py" redis_py_lock strong redis://127.0.0.1:17801 redis://127.0.0.1:17802 \
  redis://127.0.0.1:17803
${CC:-gcc} -o with_hiredis "$sources/clients/with_hiredis.c" -lhiredis
./with_hiredis 17801 17802 17803
"$sources/npm_install.sh" "$sources/clients" "$modules"
node "$sources/clients/with_node.mjs" "$modules" 17801 17802 17803

# ---- the examples of docs/use/clients.md, except those that failover_matrix_test.py runs
example() { # LANGUAGE
  sed -n "/^## Failover/q; /^\`\`\`$1\$/,/^\`\`\`\$/p" "$sources/../../docs/use/clients.md" | sed '1d; $d; s/7001/17801/'
}
example python | /usr/bin/python3 >versions
[ "$(uniq -c versions | awk '{print $1}')" = 2 ]
example js >"$modules/example.mjs"
node "$modules/example.mjs" >stock
[ "$(tail -n 1 stock)" = 9 ]
example c >example.c
${CC:-gcc} -o example example.c -lhiredis
[ "$(./example)" = 1 ]
"$quorate" dev down --wipe >/dev/null

# ---- members that share a secret, one that does not, users, and TLS for everybody
echo 'a secret that all members have' >secret
echo 'another one, of some length' >wrong
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout key.pem -out cert.pem \
  -subj /CN=localhost -days 3 2>/dev/null
printf '{"ann": {"password": "%s", "may": {"default": "read"}}, "bob": {"password": "%s", "may": {"*": "admin"}}}' \
  "$(echo anns | "$node" password)" "$(echo bobs | "$node" password)" >users
members=1=127.0.0.1:17911,2=127.0.0.1:17912,3=127.0.0.1:17913
for one in 1 2 3; do
  secret=secret
  [ $one != 3 ] || secret=wrong
  "$node" init --node $one --data $one --members $members
  "$node" run --node $one --data $one --members $members --client-listen 127.0.0.1:1781$one \
    --admin-listen 127.0.0.1:1791$((one + 3)) --peer-secret-file $secret --users-file users \
    --client-certificate cert.pem --client-key key.pem >$one.log 2>&1 &
  pids="$pids $!"
done
wait_for_start 1.log 2.log 3.log
as() { # USER PASSWORD WORDS...
  user=$1
  pass=$2
  shift 2
  redis-cli -p 17811 --tls --cacert cert.pem --user "$user" --pass "$pass" --no-auth-warning "$@" 2>&1
}
for _ in $(seq 100); do as bob bobs set a 1 | grep -q OK && break; sleep 0.1; done
[ "$(as ann anns get a)" = 1 ]
as ann anns set a 2 | grep -q NOPERM
as ann wrong get a | grep -q WRONGPASS
redis-cli -p 17811 --tls --cacert cert.pem get a 2>&1 | grep -q NOAUTH
if redis-cli -p 17811 ping 2>/dev/null | grep -q PONG; then echo 'answers without TLS'; exit 1; fi
# The file is read again: ann may write now, bob is gone, and a file that is wrong changes nothing.
printf '{"ann": {"password": "%s", "may": {"default": "write"}}}' "$(echo anns | "$node" password)" >users
kill -HUP $pids
for _ in $(seq 100); do as bob bobs get a | grep -q WRONGPASS && break; sleep 0.1; done
as bob bobs get a | grep -q WRONGPASS
as ann anns set a 3 | grep -q OK
echo '{' >users
kill -HUP $pids
for _ in $(seq 100); do grep -q '"event":"users.refused"' 1.log && break; sleep 0.1; done
grep -q '"event":"users.refused"' 1.log
[ "$(as ann anns get a)" = 3 ]
grep -q '"event":"peer.up","peer":2' 1.log
if grep -q '"event":"peer.up","peer":3' 1.log; then echo 'a node without the secret is a member'; exit 1; fi
echo ok
