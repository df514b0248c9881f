#!/bin/sh
# The command line speaks TLS with real nodes on loopback, says who asks, and says what is wrong where it cannot.
# shellcheck disable=SC2086  # lists of words
# usage: client_tls_test.sh QUORATE QUORATE_NODE
set -u
. "$(dirname "$0")/common.sh"
quorate=$(realpath "$1") || exit 1
node=$(realpath "$2") || exit 1
work=$(mktemp -d) || exit 1
cd "$work" || exit 1
pids=''

end() {
  for pid in $pids; do kill "$pid" 2>/dev/null; done
  for pid in $pids; do wait "$pid" 2>/dev/null; done
  cd / && rm -rf "$work"
}
trap end EXIT

new_key='-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes'
authority() { # NAME
  openssl req -x509 $new_key -subj "/CN=$1" -days 3 -keyout "$1.key" -out "$1.pem" 2>/dev/null
}
certificate() { # NAME WHOM-IT-IS-FOR
  openssl req $new_key -subj "/CN=$1" -keyout "$1.key" -out "$1.csr" 2>/dev/null
  echo "subjectAltName=$2" >"$1.ext"
  openssl x509 -req -in "$1.csr" -CA ours.pem -CAkey ours.key -CAcreateserial -days 3 -extfile "$1.ext" -out "$1.pem" 2>/dev/null
}
begin() { # N SETTINGS...: a cluster of its own; clients reach it at port 1660N
  one=$1
  shift
  "$node" init --node 1 --data "$one" --members "1=127.0.0.1:1670$one" || exit 1
  "$node" run --node 1 --data "$one" --members "1=127.0.0.1:1670$one" --client-listen "127.0.0.1:1660$one" \
    --admin-listen "127.0.0.1:1680$one" "$@" 2>"$one.log" &
  pids="$pids $!"
}
authority ours
authority theirs
certificate here IP:127.0.0.1
certificate elsewhere DNS:elsewhere.example
certificate ann DNS:ann
begin 1 --client-certificate here.pem --client-key here.key
begin 2 --client-certificate here.pem --client-key here.key --client-authority ours.pem
begin 3 --client-certificate elsewhere.pem --client-key elsewhere.key
begin 4
echo secret >password
echo "{\"ann\": {\"password\": \"$("$node" password <password)\", \"may\": {\"*\": \"write\"}}}" >users.json
begin 5 --users-file users.json
wait_for_start 1.log 2.log 3.log 4.log 5.log
tls=127.0.0.1:16601
strict=127.0.0.1:16602
other_name=127.0.0.1:16603
plain=127.0.0.1:16604
guarded=127.0.0.1:16605
comes() { # WORDS...: until that node answers
  for _ in $(seq 100); do "$quorate" put a 1 "$@" >/dev/null 2>err && return; sleep 0.1; done
  fail "nobody answers: $*"
  cat err ./*.log >&2
  exit 1
}
comes --at $tls --cacert ours.pem
comes --at $strict --cacert ours.pem --cert ann.pem --key ann.key
comes --at $plain
comes --at $guarded --user ann --password-file password

# ---- every verb
ask() { "$quorate" "$@" --at $tls --tls --cacert ours.pem; }
expect 0 put ask put b 2
expect 0 get ask get b; says out 2
expect 0 range ask range a c; says out b
expect 0 del ask del b
expect 0 status ask status; says out default
expect 0 members ask members --watch; says out 127.0.0.1:16701
expect 0 create ask ns create carts eventual
expect 0 switch ask ns mode carts strong --watch; says out 'strong, steady'
expect 0 bench ask bench --seconds 1 --clients 4 --depth 8 --size 20000 --ns carts; says out 'ops/s'

# ---- the admin door lets in the same ones
admin() { # PATH WORDS...: shows that certificate
  path=$1
  shift
  printf 'GET %s HTTP/1.0\r\n\r\n' "$path" | timeout 30 openssl s_client -quiet -connect 127.0.0.1:16802 "$@" >out 2>&1
}
admin /livez -cert ann.pem -key ann.key; says out '200 OK'
admin /livez; says out 'certificate required'
admin /livez -cert theirs.pem -key theirs.key; says out 'certificate required'
admin /metrics -cert ann.pem -key ann.key; says out 'quorate_clients '
if grep '^quorate_alarm.* 1' out; then fail 'a node that is alone and well has an alarm'; fi

# ---- settings of the environment are the command line's; a node does not take them for its own
export QUORATE_CACERT=ours.pem QUORATE_CERT=ann.pem QUORATE_KEY=ann.key
expect 0 'from the environment' "$quorate" get a --at $strict; says out 1
expect 0 'no settings of a node' "$node" config --node 1 --data x --members 1=127.0.0.1:16701
unset QUORATE_CACERT QUORATE_CERT QUORATE_KEY

# ---- who asks
expect 0 'a user' "$quorate" get a --at $guarded --user ann --password-file password; says out 1
expect 0 'many of one' "$quorate" bench --seconds 1 --clients 2 --at $guarded --user ann --password-file password
QUORATE_USER=ann QUORATE_PASSWORD=secret expect 0 'from the environment, too' "$quorate" get a --at $guarded
expect 1 'nobody' "$quorate" get a --at $guarded; says err 'authentication required; use --user'
QUORATE_PASSWORD=wrong expect 1 'a wrong password' "$quorate" get a --at $guarded --user ann; says err 'unknown user or wrong password'
expect 64 'no password file' "$quorate" get a --at $guarded --user ann --password-file nix; says err 'cannot read a password from nix'

# ---- what is wrong is said
expect 69 'nobody we know' "$quorate" get a --at $tls --tls; says err 'certificate verify failed: '
expect 69 'another authority' "$quorate" get a --at $tls --cacert theirs.pem; says err 'certificate verify failed: '
expect 69 'another name' "$quorate" get a --at $other_name --cacert ours.pem; says err 'IP address mismatch'
expect 69 'no TLS there' "$quorate" get a --at $plain --cacert ours.pem; says err 'does not use TLS'
expect 69 'only TLS there' "$quorate" get a --at $tls; says err 'use --tls'
expect 69 'no certificate of ours' "$quorate" get a --at $strict --cacert ours.pem; says err 'certificate required'
expect 69 'nor for many' "$quorate" bench --at $strict --cacert ours.pem; says err 'certificate required'
expect 64 'no such file' "$quorate" get a --at $tls --cacert nix.pem; says err 'nix.pem: '; says err 'No such file'
expect 64 'no key' "$quorate" get a --at $tls --cert ann.pem; says err '--key'
expect 64 'a key of another' "$quorate" get a --at $tls --cert ann.pem --key here.key; says err 'here.key: '

[ "$failures" -eq 0 ] || exit 1
echo ok
