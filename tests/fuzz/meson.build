# Each target is tried briefly in the gate, always with the same inputs; `TARGET --seed N --runs N` tries
# others, and -Dlibfuzzer=true (clang) builds them for libFuzzer.
fuzz_targets = {
  'codec_fuzz': [net_dep, net_lib, '200000'],
  'collection_fuzz': [net_dep, net_lib, '100000'],
  'command_fuzz': [engine_dep, engine_lib, '300000'],
  'grpc_fuzz': [[node_dep, proto_dep], node_libs, '8000'],
  'history_fuzz': [sim_dep, sim_libs, '60000'],
  'http_fuzz': [node_dep, node_libs, '5000'],
  'recovery_fuzz': [storage_dep, storage_libs, '100000'],
  'resp_fuzz': [node_dep, node_libs, '30000'],
  'scenario_fuzz': [sim_dep, sim_libs, '200000'],
  'segment_fuzz': [rocks_dep, [storage_libs, rocks_lib], '100000'],
  'settings_fuzz': [node_dep, node_libs, '30000'],
}
# The gate does not build the simulator with sanitizers; the full tier does.
of_simulator = ['history_fuzz', 'scenario_fuzz']

fuzzer_args = get_option('libfuzzer') ? ['-fsanitize=fuzzer'] : []
driver = static_library('fuzz_driver', get_option('libfuzzer') ? 'libfuzzer.cc' : 'driver.cc', dependencies: engine_dep)

foreach name, target : fuzz_targets
  compiled = static_library(name, name + '.cc', cpp_args: fuzzer_args, dependencies: target[0], override_options: test_options)
  program = executable(name, link_whole: [target[1], driver, compiled], link_args: fuzzer_args, dependencies: target[0])
  if not get_option('libfuzzer')
    test(name, program, args: ['--seed', '1', '--runs', target[2]], suite: name in of_simulator ? 'fuzz' : ['fuzz', 'asan'], timeout: 120)
    test(name + '_long', program, args: ['--seed', '2', '--runs', (4 * target[2].to_int()).to_string()], suite: 'fuzz-soak', timeout: 600)
  endif
endforeach
