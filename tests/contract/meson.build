# What the suites share: files for RocksDB that fail when they are told to.
contract_dep = declare_dependency(link_with: static_library('faulty_env', 'faulty_env.cc', dependencies: rocks_dep, override_options: test_options), dependencies: rocks_dep)

# One suite for each port, run on the real leaf and on its twin in memory.
contract_tests = ['kv_contract_test', 'log_contract_test', 'log_damage_test', 'map_contract_test', 'power_cut_test', 'rocks_cache_test', 'rocks_change_files_test', 'rocks_compaction_test', 'rocks_damage_test', 'rocks_errors_test', 'rocks_lenient_test', 'rocks_store_test', 'threaded_log_test', 'trash_test']

sources = []
foreach name : contract_tests
  sources += name + '.cc'
endforeach
needs = [contract_dep, test_main_dep]
program = executable(
  'contract_tests',
  link_whole: [storage_libs, rocks_lib, static_library('contract_tests', sources, dependencies: needs, override_options: test_options)],
  dependencies: needs,
)

foreach name : contract_tests
  test(name, program, args: name, suite: 'contract', timeout: 120)
endforeach

# Real processes, killed: they have a main of their own, because they start themselves again as the victim.
foreach name : ['crash_test', 'host_crash_test']
  test(
    name,
    executable(name, name + '.cc', dependencies: [contract_dep, gtest_dep], override_options: test_options),
    suite: 'contract',
    timeout: 300,
  )
endforeach
