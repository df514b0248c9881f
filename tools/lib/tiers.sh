# shellcheck shell=sh
# tools/lib/tiers.sh — what `tools/dev test` and `tools/dev test --full` run. Sourced by tools/dev after gate.sh and status.sh.
: "${root:?}" "${gate_dir:?}" "${skipped:?}"

# The parts of the full tier, in order. To add one, add a line here and to the matrix in tools/ci/github-actions-full.yml,
# and write a function part_NAME (with _ for -). A part builds what it needs, so that it can run alone.
full_parts='gate         everything that "tools/dev test" runs
simulations  more seeds of every scenario directory, the long simulator tests, and longer fuzzing
package      the -O2 build with -Werror; the Debian package installed, upgraded and removed (needs root)
operations   the runbooks, alert rules under promtool, the status page in Chromium, the StatefulSet, restarts under load, a large backup
libraries    lock, rate-limit, cache and session libraries for Redis, the Redis exporter, one lock through 30 leader faults, client failover
applications the examples for "quorate-sim test": each wrong one fails and shrinks, each right one passes 2,000 seeds
etcd         500 random sequences of calls give the same results as on etcd
kubernetes   kube-apiserver through leader kills; a move from etcd and 50,000 objects; StatefulSet updates (needs micromamba or Kubernetes)
patroni      Patroni keeps its state in three nodes and fails PostgreSQL over
slurm        the Slurm recipe runs a sharded exploration on a private Slurm cluster (needs root)
upgrade      a rolling upgrade from each release, built from git, under load
sanitizers   unit, step, golden and fuzz tests and simulations under ASan and UBSan; longer static analysis
determinism  g++ -O1, g++ -O2 and clang++ -O1 produce the same traces
nodes-asan   all tests of real nodes under ASan and UBSan
nodes-tsan   all tests of real nodes under TSan
non-unity    every source compiled on its own
mutants      every mutant built and killed'

# ---- formatting ------------------------------------------------------------------------------------------------------

# Major versions of clang-format lay out some code differently, so only one of them can check the tree.
format_version=14

find_clang_format() {
  for candidate in clang-format "clang-format-$format_version"; do
    if "$candidate" --version 2>/dev/null | grep -q "version $format_version\."; then
      echo "$candidate"
      return
    fi
  done
  echo "tools/dev: the sources are formatted with clang-format $format_version, which is not installed" >&2
  return 1
}

check_format() {
  formatter=$(find_clang_format) || return "$skipped"
  sources | xargs -0 -n 50 -P "$(nproc)" "$formatter" --dry-run -Werror
}

# ---- steps -----------------------------------------------------------------------------------------------------------

# The scripts that lint.py exempts still get a syntax check, and those of tools/ a lenient shellcheck.
check_scripts() {
  bash -n .ci/run
  shellcheck --exclude=SC1090,SC1091,SC2034,SC2154 -s sh tools/dev tools/lib/*.sh tools/ci/*.sh
  python3 -c 'import ast, sys
for path in sys.argv[1:]: ast.parse(open(path, encoding="utf-8").read(), path)' tools/lib/*.py tests/*/*.py
}

# Each build_NAME takes ninja targets; the default is everything.
build_default() {
  configure build
  reconfigure_strict build
  build_quietly build "$@"
}

build_optimized() {
  configure_optimized
  reconfigure_strict build-package
  build_quietly build-package "$@"
}

# configure_sanitized DIRECTORY SANITIZERS — with Clang, so that both compilers see the tree with -Werror.
configure_sanitized() {
  CXX=clang++ configure "$1" "-Db_sanitize=$2" -Db_lundef=false -Doptimization=1 -Ddebug=true
  reconfigure_strict "$1"
}

build_asan() {
  configure_sanitized build-asan address,undefined
  build_quietly build-asan "$@"
}

# build_sanitized_suite DIRECTORY SANITIZERS SUITE — only the programs that the tests of SUITE use.
build_sanitized_suite() {
  configure_sanitized "$1" "$2"
  # Meson builds the dependencies of the selected tests, and then runs `true` in place of each test.
  meson test -C "$1" --suite "$3" --wrapper true --quiet >"$1/build.log" 2>&1 || { cat "$1/build.log"; return 1; }
}

build_asan_for_gate() {
  build_asan sim/quorate-sim
  build_sanitized_suite build-asan address,undefined asan
}

build_non_unity() {
  configure_strict build-non-unity -Dunity=off -Doptimization=0 -Ddebug=false
  build_quietly build-non-unity
}

# The first seed of this commit's runs: the same commit repeats them, the next one tries others.
commit_seed() {
  "$root/tools/ci/seed_of_commit.sh" 2>/dev/null || echo 1
}

# simulate SCENARIO_DIRECTORY SEEDS [FIRST_SEED]
simulate() {
  build/sim/quorate-sim run "scenarios/$1" --seeds "$2" --first-seed "${3:-$(commit_seed)}" -j "$(nproc)"
}

# Some of these tests wait, hence the extra process.
other_tests() {
  step 'tests: all but real nodes' \
    run_suites build --no-suite node --no-suite package --no-suite operations --no-suite libraries --no-suite long --no-suite applications \
    --num-processes $(($(nproc) + 1)) --timeout-multiplier 3
}

real_node_tests() {
  step 'tests: real nodes' run_suites build --suite node --num-processes $(($(nproc) + 1))
}

# Real nodes have deadlines, but mostly wait. Only a build runs beside them: it has no deadline, and it stays in one session,
# whereas Meson gives each test its own. Linux shares the processors among sessions first, and `nice` counts only within one.
background_asan_build() {
  niceness=19 step 'build: clang++ -O1, ASan, UBSan (beside them)' build_asan_for_gate
}

# with_sanitizers COMMAND... — the tests discard the output of nodes and expect some to die, so reports go to files, and
# any report fails the step. TSan cannot see the synchronization inside RocksDB and other system libraries, so it ignores
# their memory accesses.
with_sanitizers() {
  findings=$gate_dir/reports-$(printf '%s' "${step_name:?}" | tr -cs 'a-zA-Z0-9' -)
  rm -rf "$findings"
  mkdir "$findings"
  export ASAN_OPTIONS="log_path=$findings/report" UBSAN_OPTIONS="log_path=$findings/report:print_stacktrace=1"
  export TSAN_OPTIONS="log_path=$findings/report:ignore_noninstrumented_modules=1:atexit_sleep_ms=0"
  result=0
  "$@" || result=$?
  for report in "$findings"/*; do
    [ -f "$report" ] || continue
    printf '\n%s:\n' "$report"
    head -n 60 "$report"
    result=1
  done
  return "$result"
}

# test_sanitized DIRECTORY MESON_ARGUMENT...
test_sanitized() {
  with_sanitizers run_suites "$@" --timeout-multiplier 5
}

# simulate_sanitized SEEDS
simulate_sanitized() {
  with_sanitizers build-asan/sim/quorate-sim run scenarios/smoke --seeds "$1" --first-seed "$(commit_seed)" -j "$(nproc)"
}

# ---- the parts -------------------------------------------------------------------------------------------------------

part_gate() {
  need_packages build test clients format lint sanitizers
  step 'format' check_format
  step 'scripts' check_scripts
  step 'build: g++ -O1' build_default
  step 'lint' python3 tools/lib/lint.py
  other_tests
  side_by_side real_node_tests background_asan_build
  step 'simulation: smoke, seeds of this commit' simulate smoke 1500
  step 'simulation: nightly, seeds of this commit' simulate nightly 200
  step 'simulation: every regression' simulate regress 250 1
  step 'simulation: outages, seeds of this commit' simulate outages 400
  step 'mutants: patches apply, schedules run once' python3 tools/lib/mutants.py --check --program build/sim/quorate-sim --seeds 1
  step 'mutants: a sample is killed' python3 tools/lib/mutants.py --sample 1 --fresh
  # Sanitized nodes compute more than they wait, so an extra process would only starve them into elections.
  step 'ASan, UBSan: protocols, scripts and fuzzing' test_sanitized build-asan --suite asan --num-processes "$(nproc)"
  step 'ASan, UBSan: 200 simulations' simulate_sanitized 200
}

part_simulations() {
  need_packages build test
  step 'build: g++ -O1' build_default
  step 'tests: long' run_suites build --suite long
  step 'simulation: smoke, 10,000 seeds' simulate smoke 10000
  step 'simulation: nightly, 1,000 seeds' simulate nightly 1000
  step 'simulation: regressions, 1,000 seeds' simulate regress 1000 1
  step 'simulation: outages, 4,000 seeds' simulate outages 4000
}

# Only link-time optimisation sees two libraries define one type differently.
check_one_definition_rule() {
  ! grep -s -A 8 -e -Wodr build-pgo/build.log build-pgo-node/build.log
}

part_package() {
  need_packages build test clients package install
  step 'build: g++ -O2' build_optimized node/quorate-node tools/cli/quorate sim/quorate-sim
  step 'build: simulator with a profile' build_packaged_simulator
  step 'build: node with a profile' build_packaged_node
  step 'one-definition rule' check_one_definition_rule
  step 'tests: package' run_suites build-package --suite package
}

part_operations() {
  need_packages build test clients browser
  need_promtool
  step 'build: programs' build_default node/quorate-node tools/cli/quorate sim/quorate-sim tests/node/libmock_clock.so
  step 'tests: operations' run_suites build --suite operations
}

part_libraries() {
  need_packages build test clients libraries
  need_django
  step 'build: programs' build_default node/quorate-node tools/cli/quorate
  step 'tests: libraries' run_suites build --suite libraries
}

part_applications() {
  need_packages build test clients
  step 'build: simulator' build_default sim/quorate-sim
  step 'tests: applications' run_suites build --suite applications
}

part_etcd() {
  need_packages build test clients
  step 'build: node' build_default node/quorate-node
  step 'etcd: differential test, 500 sequences' \
    tests/node/isolated.sh tests/node/etcd_diff_test.py build/node/quorate-node 500 "$(commit_seed)"
}

part_kubernetes() {
  need_packages build test clients
  need_kubernetes
  step 'build: programs' build_default node/quorate-node tools/cli/quorate
  step 'kube-apiserver' tests/node/isolated.sh tests/node/kube_apiserver_test.py build/node/quorate-node
  step 'StatefulSet updates' tests/node/isolated.sh tests/node/kube_update_test.py build/tools/cli/quorate build/node/quorate-node
  step 'a move from etcd, and 50,000 objects' \
    tests/node/isolated.sh tests/node/kube_move_test.py build/tools/cli/quorate build/node/quorate-node
}

part_patroni() {
  need_packages build test clients patroni
  step 'build: node' build_default node/quorate-node
  step 'Patroni' tests/node/isolated.sh tests/node/patroni_test.py build/node/quorate-node
}

part_slurm() {
  need_packages build test
  need_slurm
  step 'build: simulator' build_default sim/quorate-sim
  step 'Slurm: a sharded exploration' tests/tools/slurm_test.py build/sim/quorate-sim
}

part_upgrade() {
  need_packages build test
  step 'rolling upgrade from each release' run_upgrade
}

part_sanitizers() {
  need_packages build test clients sanitizers lint
  step 'lint: static analysis of more paths' env LINT_ALL_PATHS=1 tools/dev lint
  step 'build: clang++ -O1, ASan, UBSan' build_asan
  step 'ASan, UBSan: tests' test_sanitized build-asan --suite unit --suite step --suite golden --suite fuzz
  step 'ASan, UBSan: 200 simulations' simulate_sanitized 200
}

part_determinism() {
  need_packages build test sanitizers
  step 'build: simulator, g++ -O1' build_default sim/quorate-sim
  step 'build: simulator, g++ -O2' build_optimized sim/quorate-sim
  step 'build: simulator, clang++ -O1' build_asan sim/quorate-sim
  step 'determinism: three builds' python3 tools/lib/compare_builds.py --seeds 64 --first-seed "$(commit_seed)" \
    build/sim/quorate-sim build-package/sim/quorate-sim build-asan/sim/quorate-sim
}

part_nodes_asan() {
  need_packages build test clients sanitizers
  step 'build: programs, ASan, UBSan' build_sanitized_suite build-asan address,undefined node
  step 'ASan, UBSan: real nodes' test_sanitized build-asan --suite node
}

part_nodes_tsan() {
  need_packages build test clients sanitizers
  step 'build: programs, TSan' build_sanitized_suite build-tsan thread node
  step 'TSan: real nodes' test_sanitized build-tsan --suite node
}

part_non_unity() {
  need_packages build test clients
  step 'build: g++ -O0, non-unity' build_non_unity
}

part_mutants() {
  need_packages build test
  step 'build: simulator' build_default sim/quorate-sim
  step 'mutants: schedules pass without a patch' python3 tools/lib/mutants.py --check --program build/sim/quorate-sim
  step 'mutants: all are killed' python3 tools/lib/mutants.py --kill --fresh
  step 'mutants: reports show the cause' python3 tools/lib/mutant_reports.py
}

# run_full [--status | --record] [PART...]
run_full() {
  known=$(printf '%s\n' "$full_parts" | cut -d ' ' -f 1)
  action=run_parts
  for part in "$@"; do
    shift
    if [ "$part" = --status ]; then
      action=print_status
    elif [ "$part" = --record ]; then
      action=record_passes
    elif printf '%s\n' "$known" | grep -qxF -- "$part"; then
      set -- "$@" "$part"
    else
      printf 'tools/dev test --full: unknown part "%s"; the parts are:\n%s\n' "$part" "$full_parts" >&2
      exit 64
    fi
  done
  # shellcheck disable=SC2086  # a list of words
  [ $# -ne 0 ] || set -- $known
  "$action" "$@"
}
