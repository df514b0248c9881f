# Runs that are written as tests of the engine alone, compiled and run. They are made anew with the program.
sh = find_program('sh')
foreach name : ['crashing', 'snapshots']
  source = custom_target(
    name + '_case',
    input: name + '.json',
    output: name + '_case.cc',
    command: [
      sh, '-c', '"$@" >/dev/null', 'sh',
      quorate_sim, 'replay', '@INPUT@', '--seed', '1', '--test', '@OUTPUT@',
    ],
  )
  test(
    'case_' + name,
    executable(
      'case_' + name,
      source,
      dependencies: [cases_dep, gtest_dep, gtest_main_dep],
      override_options: test_options,
    ),
    suite: 'unit',
  )
endforeach

planted = custom_target(
  'planted_cases',
  input: 'crashing.json',
  output: ['violated.cc', 'mended.cc', 'elsewhere.cc'],
  command: [
    executable(
      'case_maker',
      'case_maker.cc',
      include_directories: root_inc,
      dependencies: sim_dep,
      override_options: test_options,
    ),
    '@INPUT@', '1', '@OUTPUT@',
  ],
)
test(
  'case_test',
  find_program('case_test.sh'),
  args: executable(
    'planted_cases',
    planted,
    dependencies: [cases_dep, gtest_dep, gtest_main_dep],
    override_options: test_options + 'unity=off',
  ),
  suite: 'unit',
)

# A case that release 0.2.0 generated must still compile. It records a failure, so it is not run.
executable(
  'released_case',
  configure_file(input: '../fixtures/16656c2/engine_case.cc.in', output: 'released_case.cc', copy: true),
  dependencies: [cases_dep, gtest_dep, gtest_main_dep],
  override_options: test_options,
)
