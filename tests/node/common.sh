# tests/node/common.sh — what the shell tests of real nodes say and expect. Read by them; needs a folder to write to.
failures=0
fail() {
  echo "FAILED: $1" >&2
  failures=$((failures + 1))
}
# expect CODE NAME COMMAND...: keeps what it says in out and err
expect() {
  code=$1
  name=$2
  shift 2
  "$@" >out 2>err
  got=$?
  [ "$got" -eq "$code" ] || { fail "${name:-$*}: exit code $got, not $code"; cat out err >&2; }
}
says() { grep -qF -- "$2" "$1" || { fail "$1 does not say: $2"; cat "$1" >&2; }; }
# wait_for_start LOG...: until each node has bound its ports, read its files and handles signals
wait_for_start() {
  for log in "$@"; do
    for _ in $(seq 600); do grep -qs '"event":"node.started"' "$log" && continue 2; sleep 0.1; done
    fail "$log has no event node.started after 60 seconds"
    cat "$log" >&2
    exit 1
  done
}
