# Figures, not tests: `tools/dev bench` builds and runs them in build-release.
bench_programs = [
  ['engine_bench', [engine_dep]],
  ['era_bench', [engine_dep, net_dep]],
  ['kv_bench', [engine_dep]],
  ['sim_bench', [malloc_dep, sim_dep]],
]

foreach program : benchmark_dep.found() ? bench_programs : []
  executable(
    program[0],
    program[0] + '.cc',
    dependencies: [program[1], benchmark_dep],
    build_by_default: get_option('buildtype') == 'release',
  )
endforeach

# For peers_bench.py and pgo_training.py.
executable(
  'grpc_load',
  'grpc_load.cc',
  dependencies: [tcp_dep, dependency('libnghttp2')],
  build_by_default: false,
)
