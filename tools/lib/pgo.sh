# shellcheck shell=sh
# tools/lib/pgo.sh — the package's simulator, built with link-time and profile-guided optimisation in build-pgo/.
# Sourced by tools/dev after setup.sh; uses upgrade.sh.
: "${root:?}"

pgo_simulator=$root/build-pgo/sim/quorate-sim

# pgo_compile generate|use
pgo_compile() {
  # The simulator's profile is flat, so the default threshold of 990 would optimise much of a run for size.
  configure build-pgo --prefix=/usr -Doptimization=2 -Ddebug=false -Db_lto=true -Dcpp_args=-fno-plt \
    -Dcpp_link_args=--param=hot-bb-count-ws-permille=999
  meson configure "-Db_pgo=$1" "-Db_lto_threads=$(nproc)" "$root/build-pgo" >/dev/null
  build_quietly build-pgo sim/quorate-sim
}

# pgo_train — records the profile. It uses `replay`, because the workers of `run` end without writing theirs. The seeds
# differ from those of tests/bench/seeds_bench.py.
pgo_train() {
  find "$root/build-pgo" -name '*.gcda' -delete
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

# pgo_inputs — a checksum of everything that the program depends on.
pgo_inputs() (
  cd "$root" || exit
  git rev-parse HEAD 2>/dev/null || true
  "${CXX:-g++}" --version
  find engine storage net sim scenarios meson.build docs/reference/invariants.md tools/lib/pgo.sh -type f -print0 |
    sort -z | xargs -0 cat | cksum
)

# build_packaged_simulator — builds it, and sets $packaged_simulator. With other compilers than GCC it is the plain -O2 build.
build_packaged_simulator() {
  if ! "${CXX:-g++}" --version | grep -q 'Free Software Foundation'; then
    configure_optimized
    build_quietly build-package sim/quorate-sim
    packaged_simulator=$root/build-package/sim/quorate-sim
    return
  fi
  packaged_simulator=$pgo_simulator
  inputs=$(pgo_inputs)
  [ "$inputs" != "$(cat "$root/build-pgo/inputs" 2>/dev/null)" ] || return 0
  rm -f "$root/build-pgo/inputs"
  echo 'tools/dev: building the simulator twice, to record a profile and to use it' >&2
  pgo_compile generate
  pgo_train
  pgo_compile use
  printf '%s\n' "$inputs" >"$root/build-pgo/inputs"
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
