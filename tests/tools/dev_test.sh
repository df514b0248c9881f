#!/bin/sh
# tools/dev from outside: what it says about wrong usage, and about a machine where packages are missing.
set -u
root=$(CDPATH='' cd -- "$(dirname -- "$0")/../.." && pwd)
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
failures=0
fail() {
  printf 'FAILED: %s\n' "$1"
  failures=$((failures + 1))
}
# expect CODE PATTERN ARGS... — exit code, and a line of standard output or error that matches
expect() {
  code=$1
  pattern=$2
  shift 2
  PATH=$work:$PATH "$root/tools/dev" "$@" >"$work/out" 2>"$work/err"
  found=$?
  [ "$found" -eq "$code" ] || fail "tools/dev $*: exit $found, not $code"
  cat "$work/out" "$work/err" | grep -q -- "$pattern" || fail "tools/dev $*: nothing says $pattern"
}
stub() {
  printf '#!/bin/sh\n%s\n' "$2" >"$work/$1"
  chmod +x "$work/$1"
}

expect 0 'usage: tools/dev' help
expect 64 'unknown command "nonsense"' nonsense
expect 64 'unknown part "nonsense"' test --full gate nonsense
expect 64 'unknown part "nonsense"' test --soak nonsense
expect 64 'usage: tools/dev try' try
expect 64 'usage: tools/dev setup' setup --nonsense
expect 64 'upgrade: expected no argument' upgrade --released nowhere
expect 64 'case: needs a file' case
expect 64 'nowhere.cc: no such file' case nowhere.cc

# A compiler or a Node.js that is too old is named before anything is installed or built.
stub old-g++ 'echo 15.2.0'
(export CXX=old-g++ && expect 69 'needs GCC 16 or later, but old-g++ is version 15' build && exit "$failures") || fail 'an old GCC'
(export CXX=no-g++ && expect 69 'needs GCC 16 or later, but no-g++ is not installed' build && exit "$failures") || fail 'no GCC'
stub node 'echo v24.1.0'
expect 69 'needs Node.js 26 or later, but node is version 24' setup
PATH=$work:$PATH "$root/tools/dev" setup --build-only || fail 'setup --build-only needs Node.js'
rm "$work/node"

# Nothing is installed and this is not root: one line to run, exit 69, for every verb that needs packages.
stub pkg-config 'exit 1'
stub apt-get 'exit 100'
stub id 'echo 1000'
for verb in setup build test sim mutants bench lint; do
  expect 69 '^sudo apt-get update && sudo apt-get install .* libabsl-dev' "$verb"
  [ "$(cat "$work/out" "$work/err" | wc -l)" -eq 1 ] || fail "tools/dev $verb: more than one line"
done

# Root: the packages are installed; when that fails, it says so.
stub id 'echo 0'
expect 69 'apt-get could not install' setup

# Without apt: it lists what is missing, and continues if nothing is.
mkdir "$work/no-apt"
for program in sh dirname grep; do ln -s "$(command -v $program)" "$work/no-apt/"; done
without_apt() {
  PATH=$work/no-apt "$root/tools/dev" "$@" >"$work/out" 2>&1
}
without_apt format
[ $? -eq 69 ] && grep -q '^  command clang-format (Debian package clang-format)' "$work/out" || fail 'without apt: no list'
stub no-apt/clang-format 'echo clang-format version 14.0.0'
stub no-apt/find 'exit 0'
stub no-apt/xargs 'echo "$@"'
without_apt format && grep -q 'clang-format -i' "$work/out" || fail 'without apt: does not continue'

[ "$failures" -eq 0 ] && echo 'all as it should be'
exit "$failures"
