# Each target is tried briefly in the gate, always with the same inputs; `TARGET --seed N --runs N` tries
# others, and -Dlibfuzzer=true (clang) builds them for libFuzzer.
fuzz_targets = [
  ['codec_fuzz', [net_dep], '200000'],
  ['command_fuzz', [engine_dep], '300000'],
  ['history_fuzz', [sim_dep], '60000'],
  ['http_fuzz', [node_dep, storage_dep], '5000'],
  ['recovery_fuzz', [storage_dep], '100000'],
  ['resp_fuzz', [node_dep, storage_dep], '100000'],
  ['scenario_fuzz', [sim_dep], '200000'],
  ['segment_fuzz', [rocks_dep], '100000'],
  ['settings_fuzz', [node_dep], '30000'],
]

foreach target : fuzz_targets
  if get_option('libfuzzer')
    executable(
      target[0],
      [target[0] + '.cc', 'libfuzzer.cc'],
      include_directories: root_inc,
      dependencies: target[1],
      cpp_args: '-fsanitize=fuzzer',
      link_args: '-fsanitize=fuzzer',
      override_options: test_options,
    )
  else
    test(
      target[0],
      executable(
        target[0],
        [target[0] + '.cc', 'driver.cc'],
        include_directories: root_inc,
        dependencies: target[1],
        override_options: test_options,
      ),
      args: ['--seed', '1', '--runs', target[2]],
      suite: 'fuzz',
      # Each input of that one starts two nodes: ten minutes in all under the sanitizers.
      timeout: target[0] == 'resp_fuzz' ? 240 : 120,
    )
  endif
endforeach
