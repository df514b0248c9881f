# Random cases that shrink. The seed is fixed, so that the gate repeats. A caller's RC_PARAMS come last, and so win.
parameters = environment()
parameters.prepend('RC_PARAMS', 'seed=1 max_success=300', separator: ' ')

property_tests = [
  'era_property_test',
  'eventual_property_test',
  'expiry_property_test',
  'raft_schedule_property_test',
  'replay_property_test',
  'switch_property_test',
]

sources = []
foreach name : property_tests
  sources += name + '.cc'
endforeach
needs = [storage_dep, test_main_dep]
# The cluster's fakes run in every step, so they are optimized, and linked before the tests' copies of them.
driver = static_library('property_driver', 'check.cc', 'driver.cc', 'ledger.cc', 'moves.cc', dependencies: needs, override_options: ['unity_size=50'])
program = executable(
  'property_tests',
  link_whole: [storage_libs, driver, static_library('property_tests', sources, dependencies: needs, override_options: test_options)],
  dependencies: needs,
)

foreach name : property_tests
  test(
    name,
    program,
    args: name,
    env: parameters,
    suite: 'property',
    timeout: 300,
  )
endforeach
