# shellcheck shell=sh
# tools/lib/pgo.sh — the package's simulator and node, built with link-time and profile-guided optimisation. Each has a build
# directory of its own, because they use the engine differently. Sourced by tools/dev after setup.sh; uses upgrade.sh.
: "${root:?}"

pgo_simulator=$root/build-pgo/sim/quorate-sim
pgo_node=$root/build-pgo-node/node/quorate-node

# DEV_PGO=0 selects the plain -O2 builds, which take a third of the time.
uses_profile() {
  [ "${DEV_PGO-}" != 0 ] && "${CXX:-g++}" --version | grep -q 'Free Software Foundation'
}

# pgo_checksum PATH... — of these sources, and of those that both programs depend on.
pgo_checksum() (
  cd "$root" || exit
  "${CXX:-g++}" --version
  find engine storage net meson.build tools/lib/pgo.sh "$@" -type f -print0 | sort -z | xargs -0 cat | cksum
)

# pgo_build DIRECTORY TARGET COMPILER_FLAGS TRAINING_FUNCTION INPUTS — does nothing if INPUTS are those of the last build.
pgo_build() {
  [ "$5" != "$(cat "$root/$1/inputs" 2>/dev/null)" ] || return 0
  rm -f "$root/$1/inputs"
  echo "tools/dev: building $2 twice, to record a profile and to use it" >&2
  # The profiles are flat, so the default threshold of 990 would optimise much of a run for size.
  configure "$1" --prefix=/usr -Doptimization=2 -Ddebug=false -Db_lto=true "-Dcpp_args=$3" \
    -Dcpp_link_args=--param=hot-bb-count-ws-permille=999
  meson configure -Db_pgo=generate "-Db_lto_threads=$(nproc)" "$root/$1" >/dev/null
  build_quietly "$1" "$2"
  find "$root/$1" -name '*.gcda' -delete
  "$4"
  if [ -z "$(find "$root/$1" -name '*.gcda')" ]; then
    echo "tools/dev: the training of $2 has written no profile" >&2
    return 70
  fi
  meson configure -Db_pgo=use "$root/$1" >/dev/null
  build_quietly "$1" "$2"
  printf '%s\n' "$5" >"$root/$1/inputs"
}

# It uses `replay`, because the workers of `run` end without writing theirs. The seeds
# differ from those of tests/bench/seeds_bench.py.
pgo_train_simulator() {
  scratch=$root/build-pgo/training
  mkdir -p "$scratch"
  for scenario in "$root"/scenarios/smoke/*.json; do
    for seed in $(seq 1000001 1000006); do
      printf '%s\0' replay "$scenario" --seed "$seed"
    done
  done | xargs -0 -n 4 -P "$(nproc)" "$pgo_simulator" >"$scratch/log" || pgo_warn
  # Tracing, reports and `check`, which would otherwise be optimised for size.
  scenario=$root/scenarios/smoke/partitions.json
  for seed in 1000001 1000002; do
    {
      "$pgo_simulator" report "$scenario" --seed "$seed" --html "$scratch/report.html" &&
        "$pgo_simulator" replay "$scenario" --seed "$seed" --history "$scratch/history.jsonl" &&
        "$pgo_simulator" check "$scratch/history.jsonl"
    } >>"$scratch/log" || pgo_warn
  done
}

# The profile is usable whatever the verdict.
pgo_warn() {
  echo 'tools/dev: a training run did not pass; see build-pgo/training/log' >&2
}

# build_packaged_simulator — builds it, and sets $packaged_simulator. With other compilers than GCC it is the plain -O2 build.
build_packaged_simulator() {
  if ! uses_profile; then
    configure_optimized
    build_quietly build-package sim/quorate-sim
    packaged_simulator=$root/build-package/sim/quorate-sim
    return
  fi
  packaged_simulator=$pgo_simulator
  pgo_build build-pgo sim/quorate-sim -fno-plt pgo_train_simulator \
    "$(git -C "$root" rev-parse HEAD 2>/dev/null || true) $(pgo_checksum sim scenarios)"
}

pgo_train_node() {
  build_quietly build-package tools/cli/quorate tests/bench/grpc_load
  python3 -B "$root/tests/bench/pgo_training.py" --node "$pgo_node" >&2
}

# build_packaged_node — the same for the node, and $packaged_node. Code that the training does not reach is optimised as usual.
# shellcheck disable=SC2034  # read by the callers
build_packaged_node() {
  configure_optimized
  if ! uses_profile; then
    build_quietly build-package node/quorate-node
    packaged_node=$root/build-package/node/quorate-node
    return
  fi
  packaged_node=$pgo_node
  pgo_build build-pgo-node node/quorate-node '-fno-plt -fprofile-partial-training -fprofile-update=single' pgo_train_node \
    "$(pgo_checksum node tests/bench/pgo_training.py)"
}

# run_seeds_bench [--OPTION...] — the last release's simulator against the current ones, on the release's smoke scenarios.
run_seeds_bench() {
  released_target=sim/quorate-sim build_released build-package --prefix=/usr
  configure_optimized
  build_quietly build-package sim/quorate-sim
  build_packaged_simulator
  printf '\n== seeds\n'
  (
    cd "$root" || exit
    python3 tests/bench/seeds_bench.py --suite "${released_tree:?}/scenarios/smoke" "$@" \
      "$released_tree/build-package/sim/quorate-sim" build-package/sim/quorate-sim "${packaged_simulator#"$root"/}"
  )
}
