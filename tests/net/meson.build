# Properties run with a fixed seed here; RC_PARAMS of the caller's choice finds more.
net_tests = [
  'codec_test',
  'frame_test',
  'link_property_test',
  'link_table_test',
  'link_test',
  'old_disk_link_test',
  'resp_test',
  'send_queue_test',
  'tls_test',
]

sources = []
foreach name : net_tests
  sources += name + '.cc'
endforeach
needs = [net_dep, tcp_dep, test_main_dep]
program = executable(
  'net_tests',
  link_whole: [net_lib, static_library('net_tests', sources, dependencies: needs, override_options: test_options)],
  dependencies: needs,
)

foreach name : net_tests
  test(name, program, args: name, env: ['RC_PARAMS=seed=1 max_success=300'], suite: 'unit')
endforeach

# It has an allocator of its own.
test(
  'allocation_test',
  executable('allocation_test', 'allocation_test.cc', dependencies: [net_dep, test_main_dep], override_options: test_options),
  env: ['RC_PARAMS=seed=1 max_success=300'],
  suite: 'unit',
)
