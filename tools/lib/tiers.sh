# shellcheck shell=sh
# tools/lib/tiers.sh — what each test tier runs. Sourced by tools/dev after gate.sh and status.sh.
: "${root:?}" "${gate_dir:?}" "${skipped:?}"

# The parts of each tier, in order. To add one, add a line here, to durations.txt and to the matrix in
# tools/ci/github-actions-full.yml, and write a function part_NAME (with _ for -). A part builds what it needs, so it can run alone.
gate_parts='core         everything that "tools/dev test" runs
ci           format, lint, types, headers of Debian 13, the tests of the simulator and the tools, more real nodes and seeds, models, a mutant, ASan'

full_parts='nodes        the long tests of real nodes, of which the gate runs one case each
disk-faults  every error and wrong read of each kind of file on real nodes, of which the gate runs a sample
simulations  the long tests of the simulator, and the outages of record
package      the -O2 build; a Debian package of it installed, upgraded and removed (needs root)
bare-debian  the first command of the README, both installations and the GitHub workflow on bare Debian 12 and 13 (needs root, micromamba)
operations   the runbooks, alert rules, the status page in Chromium, the StatefulSet, restarts under load, resource limits
libraries    lock, rate-limit, cache and session libraries for Redis, the Redis exporter, leader faults, client failover
applications the examples for "quorate-sim test": each wrong one fails, one shrinks, each right one passes 20 seeds
etcd         50 random sequences of calls give the same results as on etcd
kubernetes   kube-apiserver through leader kills; a move from etcd; StatefulSet updates (needs micromamba or Kubernetes)
patroni      Patroni keeps its state in three nodes and fails PostgreSQL over; a newer one survives a restore
rabbitmq     three RabbitMQ nodes find each other through Quorate and form a cluster
slurm        the Slurm recipe runs a sharded exploration on a private Slurm cluster (needs root)
upgrade      a rolling upgrade from the last two releases, built from git, under load
sanitizers   the other unit, step, golden and fuzz tests and 200 simulations under ASan and UBSan; static analysis
determinism  g++ -O1, g++ -O2 and clang++ -O1 produce the same traces
nodes-asan   the other tests of real nodes under ASan and UBSan
nodes-tsan   the tests of real nodes that use most threads, under TSan
mutants      mutants of the changed files, and a share of the others that changes with the code'

soak_parts='simulations-soak  18,000 seeds of the scenario directories, and longer fuzzing
beyond            2,000 seeds of faults beyond the fault model, judged by the weaker promise
package-soak      the package with profile-guided builds; the one-definition rule (needs root)
operations-soak   a backup of ten million keys, and the etcd API at the size of a large Kubernetes cluster
applications-soak each wrong example shrinks, and each right one passes 2,000 seeds
etcd-soak         500 random sequences of calls
kubernetes-soak   the move from etcd with 50,000 objects; every case of StatefulSet updates
sanitizers-soak   the slow tests of the simulator under ASan and UBSan
nodes-tsan-soak   all tests of real nodes under TSan
models-soak       the Spin models with larger bounds
non-unity         every source compiled on its own
mutants-soak      every mutant is killed, and the reports of 40 show the cause'

# describe_parts LIST — with their durations.
describe_parts() {
  printf '%s\n' "$1" | awk 'NR == FNR { cold[$1] = $2; warm[$1] = $3; next }
    { name = $1; $1 = ""; printf "  %-17s %3d %3d %s\n", name, cold[name], warm[name], $0 }' "$root/tools/lib/durations.txt" -
}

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

# check_syntax SYSROOT — compiles the node's own sources with the flags of build/ and the headers in SYSROOT, without generating
# code. Without optimisation and garbage collection, that takes a sixth less time. ccache skips the unchanged sources.
check_syntax() (
  cd build || exit
  commands=$(ninja -t commands node/quorate-node | grep -v libquorate_proto.a.p | sed -n -e 's| -isystem/usr/| -isystem=/usr/|g' \
    -e "s|^\(ccache .*\) -MD -MQ .* -c |\1 '--sysroot=$1' -fsyntax-only -O0 --param=ggc-min-heapsize=2097152 -c |p")
  [ -n "$commands" ] && printf '%s\n' "$commands" | xargs -d '\n' -n 1 -P "$(nproc)" sh -c
)

check_debian13_headers() {
  grep -qsx ID=debian /etc/os-release || return "$skipped"
  need_debian13_headers
  check_syntax "${debian13_root:?}"
}

# configure_sanitized DIRECTORY SANITIZERS — with Clang, so that both compilers see the tree. Left alone, Clang would take the
# standard library of the distribution's GCC, which may be older than that of g++.
configure_sanitized() {
  library=--gcc-install-dir=$(dirname "$(realpath "$(g++ -print-libgcc-file-name)")")
  CXX=clang++-22 configure "$1" "-Db_sanitize=$2" -Db_lundef=false -Doptimization=1 -Ddebug=true \
    "-Dcpp_args=$library" "-Dcpp_link_args=$library"
}

# configure_for_tests DIRECTORY
configure_for_tests() {
  case $1 in
    build) configure build ;;
    build-package) configure_optimized ;;
    build-asan) configure_sanitized "$1" address,undefined ;;
    build-tsan) configure_sanitized "$1" thread ;;
    build-non-unity) configure "$1" -Dunity=off -Doptimization=0 -Ddebug=false ;;
  esac
  reconfigure_tests "$1"
}

# build_targets DIRECTORY [TARGET...] — the default is everything.
build_targets() {
  configure_for_tests "$1"
  build_quietly "$@"
}

# build_suites DIRECTORY [--suite NAME | --no-suite NAME]... — only the programs that those tests use.
build_suites() {
  configure_for_tests "$1"
  targets=$(python3 tools/lib/meson_tests.py "$@")
  # shellcheck disable=SC2086  # a list of words
  build_quietly "$1" $targets
}

# suite_steps NAME DIRECTORY [--suite NAME | --no-suite NAME]... — builds those tests and runs them.
suite_steps() {
  suite_name=$1
  shift
  step "build: $suite_name" build_suites "$@"
  case $1 in
    *san) step "tests: $suite_name" test_sanitized "$@" ;;
    *) step "tests: $suite_name" test_plain "$@" ;;
  esac
}

# The first seed of this commit's runs: the same commit repeats them, the next one tries others.
commit_seed() {
  "$root/tools/ci/seed_of_commit.sh" 2>/dev/null || echo 1
}

# simulate SCENARIO_DIRECTORY SEEDS [FIRST_SEED]
simulate() {
  build/sim/quorate-sim run "scenarios/$1" --seeds "$2" --first-seed "${3:-$(commit_seed)}" -j "$(nproc)" \
    --out "$gate_dir/failures-$1"
}

# test_plain DIRECTORY MESON_ARGUMENT... — many tests wait, hence the extra process.
test_plain() {
  run_suites "$@" --num-processes $(($(nproc) + 1)) --timeout-multiplier 3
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

# test_sanitized DIRECTORY MESON_ARGUMENT... — sanitized nodes compute more than they wait, so an extra process would only
# starve them into elections.
test_sanitized() {
  with_sanitizers run_suites "$@" --num-processes "$(nproc)" --timeout-multiplier 5
}

# compare_with_etcd SEQUENCES
compare_with_etcd() {
  need_packages build test clients
  step 'build: node' build_targets build node/quorate-node
  step "etcd: differential test, $1 sequences" \
    tests/node/isolated.sh tests/node/etcd_diff_test.py build/node/quorate-node "$1" "$(commit_seed)"
}

# move_kubernetes [OPTION...]
move_kubernetes() {
  need_packages build test clients
  need_kubernetes
  step 'build: programs' build_targets build node/quorate-node tools/cli/quorate
  step 'Kubernetes: a move from etcd' \
    tests/node/isolated.sh tests/node/kube_move_test.py build/tools/cli/quorate build/node/quorate-node "$@"
}

# ---- the gate --------------------------------------------------------------------------------------------------------

store_suites='--suite unit --suite step --suite golden --suite property --suite contract --suite layers --no-suite sim'

# shellcheck disable=SC2086  # a list of words
store_tests() {
  step 'tests: the store' test_plain build $store_suites
  step 'tests: real nodes, each protocol' test_plain build --suite smoke
}

background_simulator_build() {
  niceness=19 step 'build: simulator (beside the tests)' build_quietly build sim/quorate-sim
}

# shellcheck disable=SC2086  # a list of words
part_core() {
  need_packages build test core
  step 'build: programs and tests of the store' build_suites build $store_suites --suite smoke
  side_by_side store_tests background_simulator_build
  step 'simulation: smoke, 1,000 seeds of this commit' simulate smoke 1000
}

real_node_tests() {
  step 'tests: real nodes' test_plain build --suite node --suite node-case --no-suite smoke --no-suite node-long
}

# Real nodes have deadlines, but mostly wait. Only compilers run beside them: they have no deadline, and they stay in one session,
# whereas Meson gives each test its own. Linux shares the processors among sessions first, and `nice` counts only within one.
background_compilers() {
  niceness=19 step 'lint (beside real nodes)' python3 tools/lib/lint.py
  niceness=19 step 'build: all other tests' build_quietly build
  niceness=19 step 'build: node and fuzz targets, ASan, UBSan' build_suites build-asan --suite asan
}

part_ci() {
  need_packages build test clients format lint sanitizers models
  step 'format' check_format
  step 'scripts' check_scripts
  step 'build: programs' build_suites build --suite node --suite node-case
  step 'the node against the headers of Debian 13' check_debian13_headers
  side_by_side real_node_tests background_compilers
  step 'tests: simulator, tools and fuzzing' test_plain build --suite sim --suite tools --suite fuzz --no-suite long
  step 'simulation: nightly, seeds of this commit' simulate nightly 200
  step 'simulation: every regression' simulate regress 250 1
  step 'simulation: outages, seeds of this commit' simulate outages 400
  step 'models: the runner' python3 tests/models/check_test.py
  step 'models: small bounds, and every bug' python3 tests/models/check.py
  step 'mutants: patches apply, schedules run once' python3 tools/lib/mutants.py --check --program build/sim/quorate-sim --seeds 1
  step 'mutants: a sample is killed' python3 tools/lib/mutants.py --sample 1 --fresh
  step 'ASan, UBSan: protocols, scripts and fuzzing' test_sanitized build-asan --suite asan
}

# ---- the full tier ---------------------------------------------------------------------------------------------------

part_nodes() {
  need_packages build test clients
  suite_steps 'real nodes, long' build --suite node-long
}

part_disk_faults() {
  need_packages build test
  suite_steps 'disk faults' build --suite disk-faults
}

part_simulations() {
  need_packages build test
  suite_steps 'simulator, long' build --suite long
}

test_package_without_profile() {
  export DEV_PGO=0
  run_suites build-package --suite package
}

part_package() {
  need_packages build test clients package install
  step 'build: g++ -O2' build_targets build-package node/quorate-node tools/cli/quorate sim/quorate-sim
  step 'tests: package' test_package_without_profile
}

# follow_instructions SUITE
follow_instructions() {
  mirror=$(debian_mirror)
  /usr/bin/python3 tests/tools/bare_debian_test.py "$1" "$mirror"
}

part_bare_debian() {
  need_packages build bare
  step 'bare Debian 13' follow_instructions trixie
  step 'bare Debian 12' follow_instructions bookworm
}

part_operations() {
  need_packages build test clients browser docs
  need_promtool
  suite_steps operations build --suite operations
}

part_libraries() {
  need_packages build test clients libraries
  need_django
  suite_steps libraries build --suite libraries
}

part_applications() {
  need_packages build test clients applications
  suite_steps applications build --suite applications
}

part_etcd() {
  compare_with_etcd 50
}

part_kubernetes() {
  move_kubernetes --objects 1000 --secrets 10 --max-gap 120 # the soak tier checks the speed of the move
  step 'kube-apiserver' tests/node/isolated.sh tests/node/kube_apiserver_test.py build/node/quorate-node
  step 'StatefulSet updates' tests/node/isolated.sh tests/node/kube_update_test.py build/tools/cli/quorate build/node/quorate-node \
    -k no_unready_pod -k bad_image
}

part_patroni() {
  need_packages build test clients patroni
  need_newer_patroni
  step 'build: programs' build_targets build node/quorate-node tools/cli/quorate
  step 'Patroni' tests/node/isolated.sh tests/node/patroni_test.py build/node/quorate-node
  step 'Patroni 4: a restore' env "PATH=${newer_patroni:?}/usr/bin:$PATH" "PYTHONPATH=$newer_patroni/usr/lib/python3/dist-packages" \
    tests/node/isolated.sh tests/node/patroni_restore_test.py build/tools/cli/quorate build/node/quorate-node
}

part_rabbitmq() {
  need_packages build test clients rabbitmq
  step 'build: node' build_targets build node/quorate-node
  step 'RabbitMQ' tests/node/isolated.sh tests/node/rabbitmq_test.py build/node/quorate-node
}

part_slurm() {
  need_packages build test
  need_slurm
  step 'build: simulator' build_targets build sim/quorate-sim
  step 'Slurm: a sharded exploration' tests/tools/slurm_test.py build/sim/quorate-sim
}

part_upgrade() {
  need_packages build test
  step 'rolling upgrades' run_upgrade
}

part_sanitizers() {
  need_packages build test clients sanitizers lint
  step 'lint: static analysis' env LINT_ALL_PATHS=1 tools/dev lint
  step 'build: clang++ -O1, ASan, UBSan' build_targets build-asan
  step 'ASan, UBSan: tests' test_sanitized build-asan --suite unit --suite step --suite golden --suite fuzz --no-suite asan --no-suite slow
  step 'ASan, UBSan: 200 simulations' \
    with_sanitizers build-asan/sim/quorate-sim run scenarios/smoke --seeds 200 --first-seed "$(commit_seed)" -j "$(nproc)" \
    --out "$gate_dir/failures-asan"
}

part_determinism() {
  need_packages build test sanitizers
  step 'build: simulator, g++ -O1' build_targets build sim/quorate-sim
  step 'build: simulator, g++ -O2' build_targets build-package sim/quorate-sim
  step 'build: simulator, clang++ -O1' build_targets build-asan sim/quorate-sim
  step 'determinism: three builds' python3 tools/lib/compare_builds.py --seeds 64 --first-seed "$(commit_seed)" \
    build/sim/quorate-sim build-package/sim/quorate-sim build-asan/sim/quorate-sim
}

part_nodes_asan() {
  need_packages build test clients sanitizers
  suite_steps 'real nodes, ASan, UBSan' build-asan --suite node --no-suite asan
}

part_nodes_tsan() {
  need_packages build test clients sanitizers
  suite_steps 'threads of real nodes, TSan' build-tsan --suite tsan
}

part_mutants() {
  need_packages build test
  step 'build: simulator' build_targets build sim/quorate-sim
  step 'mutants: of changed files, and a sample' \
    python3 tools/lib/mutants.py --sample 15 --changed "$(last_checked_commit mutants)" --fresh
}

# ---- the soak tier ---------------------------------------------------------------------------------------------------

part_simulations_soak() {
  need_packages build test
  suite_steps 'longer fuzzing' build --suite fuzz-soak
  step 'build: simulator' build_targets build sim/quorate-sim
  first_seed=$(($(commit_seed) + 1000)) # after those of the gate
  step 'simulation: smoke, 12,000 seeds' simulate smoke 12000 "$first_seed"
  step 'simulation: nightly, 1,000 seeds' simulate nightly 1000 "$first_seed"
  step 'simulation: regressions, 1,000 seeds' simulate regress 1000 1
  step 'simulation: outages, 4,000 seeds' simulate outages 4000 "$first_seed"
}

part_beyond() {
  need_packages build test
  step 'build: simulator' build_targets build sim/quorate-sim
  step 'simulation: beyond the fault model, 2,000 seeds' simulate beyond 2000
}

# Only link-time optimisation sees two libraries define one type differently.
check_one_definition_rule() {
  ! grep -s -A 8 -e -Wodr build-pgo/build.log build-pgo-node/build.log
}

part_package_soak() {
  need_packages build test clients package install
  step 'build: g++ -O2' build_targets build-package node/quorate-node tools/cli/quorate sim/quorate-sim
  step 'build: simulator with a profile' build_packaged_simulator
  step 'build: node with a profile' build_packaged_node
  step 'one-definition rule' check_one_definition_rule
  step 'tests: package with profiles' run_suites build-package --suite package
}

part_operations_soak() {
  need_packages build test clients
  suite_steps 'operations, large' build --suite operations-soak
}

part_applications_soak() {
  need_packages build test clients applications
  suite_steps 'applications, 2,000 seeds' build --suite applications-soak
}

part_etcd_soak() {
  compare_with_etcd 500
}

part_kubernetes_soak() {
  move_kubernetes
  step 'StatefulSet updates, all' tests/node/isolated.sh tests/node/kube_update_test.py build/tools/cli/quorate build/node/quorate-node
}

part_sanitizers_soak() {
  need_packages build test clients sanitizers
  suite_steps 'simulator, slow, ASan, UBSan' build-asan --suite slow
}

part_nodes_tsan_soak() {
  need_packages build test clients sanitizers
  suite_steps 'all real nodes, TSan' build-tsan --suite node
}

part_models_soak() {
  need_packages build models
  step 'models: larger bounds' python3 tests/models/check.py --soak
}

part_non_unity() {
  need_packages build test clients
  step 'build: g++ -O0, non-unity' build_targets build-non-unity
}

part_mutants_soak() {
  need_packages build test
  step 'build: simulator' build_targets build sim/quorate-sim
  step 'mutants: schedules pass without a patch' python3 tools/lib/mutants.py --check --program build/sim/quorate-sim
  step 'mutants: all are killed' python3 tools/lib/mutants.py --kill --fresh
  step 'mutants: reports show the cause' python3 tools/lib/mutant_reports.py
}

# ---- the command line ------------------------------------------------------------------------------------------------

# names_of LIST...
names_of() {
  printf '%s\n' "$@" | cut -d ' ' -f 1
}

is_part() {
  names_of "$gate_parts" "$full_parts" "$soak_parts" | grep -qxF -- "$1"
}

# run_tier --full|--soak [--status] [PART...] — a part of any tier may be named.
# shellcheck disable=SC2086  # lists of words
run_tier() {
  tier=$1 action=run_parts chosen=
  shift
  for part in "$@"; do
    if [ "$part" = --status ]; then
      action=print_status
    elif [ "$part" = --record ]; then
      echo "tools/dev: every run is recorded in ${status_dir:?}; --record makes no commit" >&2
      action=print_status
    elif [ "$part" = gate ]; then
      chosen="$chosen $(names_of "$gate_parts")"
    elif [ "$tier" = --soak ] && is_part "$part-soak"; then
      chosen="$chosen $part-soak"
    elif is_part "$part"; then
      chosen="$chosen $part"
    else
      printf 'tools/dev test %s: unknown part "%s"; the parts are:\n' "$tier" "$part" >&2
      printf '%s\n' "$gate_parts" "$full_parts" "$soak_parts" >&2
      exit 64
    fi
  done
  case $tier:$action:$chosen in
    --soak:*:) chosen=$(names_of "$soak_parts") ;;
    *:run_parts:) chosen=$(names_of "$full_parts") ;;
    *:) chosen=$(names_of "$gate_parts" "$full_parts") ;;
  esac
  [ "$action" != run_parts ] || announce 'tools/dev: this' $chosen
  "$action" $chosen
}
