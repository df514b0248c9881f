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
    suite: ['unit', 'sim'],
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
  suite: ['unit', 'sim'],
)

# The cases that releases generated must still compile. They record a failure, so they are not run.
foreach release : ['16656c2', 'b668f59', '9d1662b', '6fe7259', '45e9f89']
  name = 'released_case_' + release
  executable(
    name,
    configure_file(input: '../fixtures' / release / 'engine_case.cc.in', output: name + '.cc', copy: true),
    dependencies: [cases_dep, gtest_dep, gtest_main_dep],
    override_options: test_options,
  )
endforeach
