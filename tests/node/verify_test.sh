#!/bin/sh
# A short verification from end to end: two switches, faults all the while. One that is interrupted. One that has to fail.
# usage: verify_test.sh QUORATE
set -eu
quorate=$(realpath "$1")
work=$(mktemp -d)
cd "$work"
"$quorate" verify --phases 3 --seconds 5 --outages 0 --port 17501 >out || { cat out quorate-verify/*.log; exit 1; }
grep ' [1-9][0-9][0-9]* transactions, .* [1-9][0-9][0-9]* multi-key commands, .* [1-9][0-9]* lock grants\?,' out || { cat out; exit 1; }

"$quorate" verify --damage --phases 1 --seconds 8 --port 17501 >out || { cat out quorate-verify/*.log; exit 1; }
grep ' [1-9][0-9]* \(file was\|files were\) damaged, none lost' out || { cat out; exit 1; }

"$quorate" verify --port 17501 >out 2>&1 &
verify=$!
until [ -s quorate-verify/node3.log ]; do sleep 0.1; done
sleep 2
kill -TERM $verify
code=0
wait $verify || code=$?
[ $code -eq 130 ] && [ ! -e quorate-verify ] || { echo "FAILED: it has left something, and ended with $code"; cat out; exit 1; }
"$quorate" verify --phases 1 --seconds 1 --outages 0 --port 17501 --json >out # its nodes are gone, too
tail -n 1 out | grep -q '"broken":0' || { cat out; exit 1; }

# Behind its back, rows of the first phase go and others change.
"$quorate" verify --phases 2 --seconds 4 --port 17501 >out 2>&1 &
verify=$!
until grep -q '^strong' out; do kill -0 $verify; sleep 0.1; done
number=0
while [ -d quorate-verify ] && ! grep -q 'data and logs are kept in' out; do
  number=$((number + 1))
  "$quorate" del own:0:$number --ns verified --dir quorate-verify >/dev/null 2>&1 || true
  "$quorate" put carried:$((number % 200)) 0 --ns verified --dir quorate-verify >/dev/null 2>&1 || true
  for key in bank:2:0:0 group:2:0:0; do
    "$quorate" put $key 123456 --ns verified --dir quorate-verify >/dev/null 2>&1 || true
  done
  sleep 0.02
done
code=0
wait $verify || code=$?
[ $code -eq 1 ] && grep -q 'LOST: .* is absent' out && grep -q 'NOT LINEARIZABLE.*carried' out &&
  grep -q 'NOT SERIALIZABLE: bank:2:0' out && grep -q 'NOT ATOMIC: group:2:0' out || { echo "FAILED: it has not noticed, and ended with $code"; cat out; exit 1; }
grep -q '"kind":"history"' quorate-verify/*.html || { echo "FAILED: no page shows the counterexample"; exit 1; }
cd / && rm -rf "$work"
