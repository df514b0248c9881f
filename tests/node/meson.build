node_tests = ['admin_test', 'commands_test', 'journal_test', 'map_flusher_test', 'settings_test', 'users_test']

sources = []
foreach name : node_tests
  sources += name + '.cc'
endforeach
needs = [node_dep, storage_dep, json_dep, test_main_dep]
program = executable(
  'node_tests',
  link_whole: [node_libs, static_library('node_tests', sources, dependencies: needs, override_options: test_options)],
  dependencies: needs,
)

foreach name : node_tests
  test(name, program, args: name, suite: 'unit')
endforeach

redis_server = find_program('redis-server', required: false)
if redis_server.found()
  test(
    'redis_diff_test',
    executable(
      'redis_diff_test',
      'redis_diff_test.cc',
      include_directories: root_inc,
      dependencies: [node_dep, storage_dep, rapidcheck_dep, gtest_dep],
      override_options: test_options,
    ),
    args: [redis_server.full_path()],
    env: ['RC_PARAMS=seed=1 max_success=2000 max_size=30'],
    suite: 'property',
    timeout: 120,
  )
endif

# Real processes and their disks: one test at a time.
test(
  'cluster_test',
  files('cluster_test.sh'),
  args: [quorate, quorate_node],
  suite: 'node',
  is_parallel: false,
  timeout: 240,
)
test(
  'cli_test',
  files('cli_test.sh'),
  args: [quorate],
  depends: quorate_node,
  suite: 'node',
  is_parallel: false,
  timeout: 240,
)
test(
  'client_tls_test',
  files('client_tls_test.sh'),
  args: [quorate, quorate_node],
  suite: 'node',
  is_parallel: false,
  timeout: 120,
)
test(
  'members_test',
  files('members_test.sh'),
  args: [quorate, quorate_node],
  suite: 'node',
  is_parallel: false,
  timeout: 300,
)
test(
  'verify_test',
  files('verify_test.sh'),
  args: [quorate],
  depends: quorate_node,
  suite: 'node',
  is_parallel: false,
  timeout: 400,
)

redis_cli = find_program('redis-cli', required: false)
if redis_cli.found()
  test(
    'node_docs_test',
    py,
    args: [files('docs_test.py'), quorate, quorate_node],
    suite: 'node',
    is_parallel: false,
    timeout: 240,
  )
  test(
    'clients_test',
    files('clients_test.sh'),
    args: [quorate, quorate_node, meson.current_source_dir(), meson.project_build_root()],
    suite: 'node',
    is_parallel: false,
    timeout: 240,
  )
endif

# Root in a machine of its own, as CI is.
test(
  'package_test',
  files('package_test.sh'),
  args: [files('../../tools/dev')],
  suite: 'package',
  is_parallel: false,
  timeout: 240,
)

foreach name, programs : {
  'abuse_test': [quorate],
  'disk_full_test': [quorate, quorate_node, quorate_sim],
  'network_test': [quorate, quorate_node, quorate_sim],
  'refusals_test': [quorate, quorate_node],
  'rolling_test': [quorate],
  'service_test': [quorate, quorate_node],
  'wait_test': [quorate],
}
  test(name, py, args: [files(name + '.py'), programs], depends: quorate_node, suite: 'node', is_parallel: false, timeout: 240)
endforeach
