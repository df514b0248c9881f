# The tests mirror the tree. Suites: unit, step, golden (together `tools/dev test --quick`), contract,
# property, fuzz, layers, tools.
py = find_program('python3')

# What a test's own code needs is to compile quickly: without optimization it takes a third of the time under
# the sanitizers, and the libraries, where the time of a run goes, keep theirs.
test_options = ['optimization=0', 'unity=off']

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
subdir('bench')
