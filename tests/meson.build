# The tests mirror the tree. A test's suites decide its tier (tools/lib/tiers.sh); a later row overrides an earlier one:
#   unit, step, golden, property, contract, layers                  `tools/dev test`
#   sim, tools, fuzz, node, node-case                               `.ci/run`
#   smoke                                                           `tools/dev test`
#   long, node-long, package, operations, libraries, applications   `tools/dev test --full`
#   disk-faults                                                     `tools/dev test --full`
#   fuzz-soak, operations-soak, applications-soak                   `tools/dev test --soak`
# Further suites select second runs: `asan` under ASan and UBSan in `.ci/run`, and `tsan` under TSan in the full tier.
# Unit tests in `slow` run under ASan in the soak tier, and the others in the full tier.
py = find_program('python3')

# What a test's own code needs is to compile quickly: without optimization it takes a third of the time under
# the sanitizers, and the libraries, where the time of a run goes, keep theirs.
test_options = ['optimization=0', 'unity_size=50']

# A folder's tests are one program, and each file of it is one test of Meson's (main.cc). They too are compiled fifty at a
# time, each in a namespace of its name.
# Of a template's copies the linker keeps the first. Were that the test's, the libraries would run unoptimized code, at up to
# three times the cost: so they stand before the tests, in `link_whole`.
test_main_dep = declare_dependency(link_with: static_library('test_main', 'main.cc', dependencies: gtest_dep, override_options: test_options), dependencies: [gtest_dep, rapidcheck_dep])
storage_libs = [engine_lib, storage_lib]
sim_libs = [storage_libs, net_lib, commands_lib, cases_lib, checker_lib, sim_parts]
node_libs = [storage_libs, net_lib, commands_lib, node_lib]

subdir('layers')
subdir('engine')
subdir('storage')
subdir('net')
subdir('node')
subdir('sim')
subdir('cases')
subdir('tools')  # uses the fake simulator
subdir('contract')
subdir('golden')
subdir('property')
subdir('fuzz')
