# The helpers of tools/dev that decide something.
test('mutants_test', py, args: [files('mutants_test.py'), fake_quorate_sim], suite: 'tools', timeout: 120)
test('overlay_test', py, args: files('overlay_test.py'), suite: 'tools', timeout: 120)
test('coverage_test', py, args: files('coverage_test.py'), suite: 'tools', timeout: 120)
test('dev_test', find_program('dev_test.sh'), suite: 'tools')
test('gate_test', py, args: files('gate_test.py'), suite: 'tools')
test('tiers_test', py, args: [files('tiers_test.py'), meson.project_build_root()], suite: 'tools')
test('lint_test', py, args: files('lint_test.py'), suite: 'tools', timeout: 120)
# The recipes of tools/ci, run with the fake simulator; explorations need the real one.
test('ci_test', py, args: [files('ci_test.py'), fake_quorate_sim, quorate_sim], suite: 'tools')
# The page for users: its commands, and the reference that the program prints.
test('docs_test', py, args: [files('docs_test.py'), quorate_sim], suite: 'tools', timeout: 120)
# The outages of record, with and without what they tell of.
test('outages_test', py, args: [files('outages_test.py'), quorate_sim], suite: ['tools', 'long'], timeout: 300)
test('failover_test', py, args: [files('failover_test.py'), quorate_sim], suite: 'tools', timeout: 120)
test('peers_report_test', py, args: files('peers_report_test.py'), suite: 'unit')
test('log_events_test', py, args: files('log_events_test.py'), suite: 'unit')
test('links_test', py, args: files('links_test.py'), suite: 'unit')
# The keys and values of `quorate bench`.
test(
  'bench_data_test',
  executable('bench_data_test', 'bench_data_test.cc', dependencies: [engine_dep, gtest_dep, gtest_main_dep], override_options: test_options),
  suite: 'unit',
)
# The checkers of `quorate verify`.
test(
  'verify_checks_test',
  executable(
    'verify_checks_test',
    'verify_checks_test.cc',
    dependencies: [cli_dep, gtest_dep, gtest_main_dep],
    override_options: test_options,
  ),
  suite: 'unit',
)
