node_tests = ['admin_test', 'collections_test', 'commands_test', 'flush_trigger_test', 'gap_cache_test', 'history_flush_trigger_test', 'info_test', 'journal_test', 'login_namespace_test', 'map_flusher_test', 'pacing_test', 'request_path_test', 'script_limits_test', 'scripts_test', 'scrub_pacer_test', 'settings_test', 'used_tokens_test', 'users_test']

sources = ['lock_schedules_test.cc']
foreach name : node_tests
  sources += name + '.cc'
endforeach
needs = [node_dep, storage_dep, json_dep, lua_headers_dep, test_main_dep]
program = executable(
  'node_tests',
  link_whole: [node_libs, static_library('node_tests', sources, dependencies: needs, override_options: test_options)],
  dependencies: needs,
)

foreach name : node_tests
  test(name, program, args: name, suite: name in ['collections_test', 'commands_test', 'script_limits_test', 'scripts_test'] ? ['unit', 'asan'] : 'unit', timeout: 60)
endforeach
test('lock_schedules_test', program, args: 'lock_schedules_test', suite: 'tools', timeout: 300)

redis_server = find_program('redis-server', required: false)
if redis_server.found()
  test(
    'redis_diff_test',
    executable(
      'redis_diff_test',
      'redis_diff_test.cc',
      dependencies: [node_dep, storage_dep, rapidcheck_dep, gtest_dep],
      override_options: test_options,
    ),
    args: [redis_server.full_path()],
    env: ['RC_PARAMS=seed=1 max_success=2000 max_size=30'],
    suite: 'tools',
    timeout: 120,
  )
endif

# Tests of real nodes. They mostly wait, so they run in parallel, each in a network namespace of its own (isolated.sh):
# a new test may use any ports. Add it to one of the three tables, with the programs that it takes as arguments.
mock_clock = shared_module('mock_clock', 'mock_clock.cc', override_options: ['b_sanitize=none', 'unity=off'])
faulty_disk = shared_module('faulty_disk', 'faulty_disk.cc', override_options: ['b_sanitize=none', 'unity=off'])
hung_disk = shared_module('hung_disk', 'hung_disk.cc', override_options: ['b_sanitize=none', 'unity=off'])
stalled_recv = shared_module('stalled_recv', 'stalled_recv.cc', override_options: ['b_sanitize=none', 'unity=off'])
shell_tests = {
  'cli_test': [quorate],
  'client_tls_test': [quorate, quorate_node],
  'cluster_test': [quorate, quorate_node],
  'members_test': [quorate, quorate_node],
  'verify_outages_test': [quorate],
  'verify_test': [quorate],
}
python_tests = {
  'abuse_test': [quorate],
  'alarms_test': [quorate, quorate_node],
  'availability_test': [quorate, quorate_node],
  'backup_test': [quorate, quorate_node],
  'certificates_test': [quorate, quorate_node],
  'clocks_and_settings_test': [quorate_node, mock_clock],
  'cold_reads_test': [quorate_node, hung_disk],
  'copy_test': [quorate, quorate_node],
  'damage_test': [quorate_node],
  'deployment_test': [quorate, quorate_node],
  'descriptors_test': [quorate_node],
  'disk_copies_test': [quorate, quorate_node, mock_clock],
  'disk_full_test': [quorate, quorate_node, quorate_sim],
  'gray_disk_test': [quorate, quorate_node, hung_disk],
  'hashes_test': [quorate, quorate_node],
  'health_test': [quorate, quorate_node],
  'hung_disk_test': [quorate_node, hung_disk],
  'inodes_test': [quorate, quorate_node],
  'io_errors_test': [quorate_node, hung_disk],
  'lag_and_switch_test': [quorate, quorate_node, hung_disk],
  'late_deletes_test': [quorate_node],
  'late_recovery_test': [quorate_node],
  'login_libraries_test': [quorate_node],
  'login_test': [quorate, quorate_node],
  'many_restarts_test': [quorate_node],
  'monitoring_test': [quorate_node],
  'mtu_test': [quorate, quorate_node],
  'names_test': [quorate, quorate_node],
  'network_test': [quorate, quorate_node, quorate_sim],
  'passwords_test': [quorate, quorate_node],
  'pipeline_test': [quorate_node],
  'reclaim_test': [quorate_node],
  'rebuild_test': [quorate, quorate_node],
  'refusals_test': [quorate, quorate_node],
  'late_fixture_test': [quorate_node],
  'no_quorum_test': [quorate, quorate_node],
  'old_disk_test': [quorate, quorate_node],
  'partition_space_test': [quorate_node],
  'repair_cost_test': [quorate, quorate_node, faulty_disk],
  'repair_test': [quorate, quorate_node],
  'rolling_test': [quorate],
  'salvage_test': [quorate_node],
  'scripts_cluster_test': [quorate_node],
  'scrub_test': [quorate, quorate_node],
  'service_test': [quorate, quorate_node],
  'shared_faults_test': [quorate, quorate_node, hung_disk],
  'stalled_node_test': [quorate_node, stalled_recv],
  'start_wait_test': [quorate, quorate_node],
  'transactions_test': [quorate_node],
  'wait_test': [quorate],
  'watch_test': [quorate, quorate_node],
}

isolated = find_program('isolated.sh')
real_nodes = {
  'depends': quorate_node,
  # So that the gate runs the client ports with I/O threads too, however few cores it has.
  'env': get_option('b_sanitize') == 'none' ? {} : {'SANITIZED_NODES': '1', 'QUORATE_IO_THREADS': '2'},
  'is_parallel': run_command(isolated, '--available', check: false).returncode() == 0,
  'suite': 'node',
  'timeout': 400,
}
# The other suites of these tests; tests/meson.build explains them.
members_of_suites = {
  'smoke': ['cluster_test', 'grpc_native_test', 'protocols_test'],
  'asan': [
    'grpc_access_test', 'grpc_native_test', 'grpc_transport_test', 'pipeline_test', 'protocols_test', 'requests_test',
    'client_tls_test', 'scripts_cluster_test', 'wait_test', 'watch_test',
  ],
  'tsan': [
    'backup_test', 'client_tls_test', 'cold_reads_test', 'grpc_access_test', 'grpc_transport_test', 'hung_disk_test', 'names_test',
    'pipeline_test', 'protocols_test', 'scripts_cluster_test', 'scrub_test',
  ],
}
# These mostly repeat what the simulator checks, or move much data. The gate runs the named cases, and the full tier all of them.
one_case = {
  'absent_member_test': 'AbsentMemberTest.test_lost_writes_are_listed_after_a_snapshot',
  'availability_test': 'AvailabilityTest.test_a_removal_that_needs_a_dead_member_is_refused',
  'clocks_and_settings_test': 'Cluster.test_wrong_wall_clocks_raise_an_alarm_and_change_no_ttl',
  'disk_copies_test': [
    'ContradictionTest.test_the_last_holder_keeps_the_writes_and_the_alarm',
    'CopiedFilesTest.test_a_copy_waits_for_the_only_member_with_the_writes',
    'DrillTest.test_a_drill_beside_production',
    'StoredFilesTest',
  ],
  'history_spans_test': 'SpansTest.test_the_stored_data_directory',
  'etcd_size_test': 'LargeValuesTest.test_large_json_transactions',
  'gray_disk_test': 'GrayDiskTest.test_a_leader_with_slow_syncs_hands_over',
  'grpc_watch_parts_test': 'WatchPartsTest.test_parts',
  'io_errors_test': 'IoErrorsTest.test_reads_of_tables_fail_on_all_nodes_while_they_apply_a_write',
  'many_restarts_test': 'RestartsTest.test_clients_notice_no_change_of_the_log',
  'old_disk_test': 'OldDiskTest.test_a_lagging_peer_and_a_dead_leader',
  'outage_end_test': 'OutageEndTest.test_a_long_load_fits_the_memory_limit_and_survives_a_kill',
  'partition_space_test': 'PartitionSpaceTest.test_distinct_keys',
  'lag_and_switch_test': 'ReportsTest.test_a_member_is_away',
  'late_recovery_test': 'LateRecoveryTest.test_a_new_cluster_gets_the_late_writes_of_its_directories',
  'late_writes_test': 'LateWritesTest.test_both_kinds_are_applied_or_listed_after_a_kill',
  'rebuild_test': 'RebuildTest.test_different_keys_of_compacted_logs',
  'reclaim_test': 'ReclaimTest.test_drop',
  'repair_cost_test': 'RepairCostTest.test_a_snapshot_that_does_not_fit_is_announced_and_dropped',
  'repair_test': 'RepairTest.test_a_deleted_store_raises_the_alarm_until_it_is_rebuilt',
  'scripts_cluster_test': 'ScriptsTest.test_scripts_are_atomic_and_run_once_through_a_leader_kill',
  'shared_faults_test': 'SharedFaultsTest.test_slow_disks_on_all_nodes_keep_the_leaders',
  'start_wait_test': [
    'StartWaitTest.test_eventual_writes_do_not_wait',
    'StartWaitTest.test_no_ordinary_change_of_the_directory_is_taken_for_a_copy',
    'StartWaitTest.test_the_wait_ends_once_all_nodes_are_back',
  ],
  'transactions_test': 'TransactionsTest.test_killing_the_leader_loses_and_repeats_no_transaction',
}

npm_install = find_program('npm_install.sh')
clients_modules = meson.project_build_root() / 'node-clients'
with_clients = [meson.current_source_dir() / 'clients', clients_modules, files('isolated.sh')]

if find_program('redis-cli', required: false).found()
  test('node_docs_test', isolated, args: [py.full_path(), files('docs_test.py'), quorate, quorate_node], kwargs: real_nodes)
  test(
    'clients_test',
    npm_install,
    args: [with_clients, files('clients_test.sh'), quorate, quorate_node, meson.current_source_dir(), meson.project_build_root()],
    kwargs: real_nodes,
  )
  test(
    'switches_test',
    npm_install,
    args: [with_clients, py.full_path(), files('switches_test.py'), quorate_node, clients_modules],
    kwargs: real_nodes,
  )
endif

# Debian's python3-grpcio and python3-redis are installed for the system's Python, which need not be the first on PATH.
grpc_python = find_program('/usr/bin/python3', 'python3')
grpc_tests = {
  'absent_member_test': [quorate, quorate_node],
  'client_memory_test': [quorate_node],
  'cluster_version_test': [quorate_node],
  'etcd_limits_test': [quorate_node],
  'etcd_size_test': [quorate_node],
  'grpc_access_test': [quorate_node],
  'grpc_native_test': [quorate_node],
  'grpc_transport_test': [quorate_node],
  'grpc_watch_parts_test': [quorate_node],
  'history_spans_test': [quorate_node],
  'history_test': [quorate, quorate_node],
  'late_list_test': [quorate, quorate_node],
  'late_writes_test': [quorate, quorate_node],
  'outage_end_test': [quorate_node],
  'operator_test': [quorate, quorate_node],
  'peer_address_test': [quorate, quorate_node],
  'protocols_test': [quorate_node],
  'requests_test': [quorate_node],
  'restore_test': [quorate, quorate_node],
  'secret_rotation_test': [quorate_node],
  'sentinel_test': [quorate, quorate_node],
}
foreach name, programs : shell_tests + python_tests + grpc_tests
  python = name in grpc_tests ? grpc_python : py
  command = name in shell_tests ? files(name + '.sh') : [python.full_path(), files(name + '.py')]
  suites = ['node']
  foreach suite, members : members_of_suites
    suites += name in members ? [suite] : []
  endforeach
  suites += name in one_case or name in ['mtu_test', 'verify_outages_test'] ? ['node-long'] : []
  if name in one_case
    test(name + '_case', isolated, args: [command, programs, one_case[name]], kwargs: real_nodes + {'suite': 'node-case'})
  endif
  test(name, isolated, args: [command, programs], kwargs: real_nodes + {'suite': suites})
endforeach
# It is long and mostly waits, so it starts first.
test('fixtures_test', isolated, args: [grpc_python.full_path(), files('fixtures_test.py'), quorate, quorate_node, quorate_sim], kwargs: real_nodes + {'timeout': 900, 'priority': 1})

# The gate runs a sample that changes with the commit, and the full tier every case.
first_boots = [grpc_python.full_path(), files('first_boot_test.py'), quorate, quorate_node, quorate_sim]
test('first_boot_sample_test', isolated, args: [first_boots, '--sample', '6'], kwargs: real_nodes + {'suite': 'node-case'})
foreach kind : ['majority', 'first_write', 'after_the_start', 'first_election', 'full_disk', 'alone', 'salvage']
  test(f'first_boot_test_@kind@', isolated, args: [first_boots, '-k', '*.test_*' + kind], kwargs: real_nodes + {'suite': ['node', 'node-long'], 'timeout': 1800})
endforeach

# The gate runs a sample that changes with the commit, and `tools/dev test --full disk-faults` every case.
sweep = [py.full_path(), files('disk_fault_sweep_test.py'), quorate_node, faulty_disk, '--cli', quorate]
test('disk_fault_sample_test', isolated, args: [sweep, '--sample', '12'], kwargs: real_nodes + {'suite': 'node-case'})
test('disk_fault_sweep_test', isolated, args: [sweep, '--jobs', '10'], kwargs: real_nodes + {'suite': 'disk-faults', 'timeout': 10800})

# etcd's clients, and a comparison with etcd itself.
if find_program('etcd', required: false).found() and find_program('etcdctl', required: false).found()
  test('etcd_api_test', isolated, args: [grpc_python.full_path(), files('etcd_api_test.py'), quorate, quorate_node], kwargs: real_nodes + {'suite': ['node', 'asan']})
  test('etcd_diff_test', isolated, args: [grpc_python.full_path(), files('etcd_diff_test.py'), quorate_node, '8'], kwargs: real_nodes + {'suite': ['node', 'asan']})
  test('etcd_lock_test', isolated, args: [grpc_python.full_path(), files('etcd_lock_test.py'), quorate_node], kwargs: real_nodes + {'suite': ['node', 'asan']})
  foreach name, case : {'first_steps_test': 'FirstStepsTest', 'guides_test': 'GuidesTest', 'recipes_test': 'RecipesTest'}
    test(name, isolated, args: [grpc_python.full_path(), files('manual_test.py'), quorate, quorate_node, quorate_sim, case], kwargs: real_nodes)
  endforeach
  test('lost_zone_test', isolated, args: [grpc_python.full_path(), files('manual_test.py'), quorate, quorate_node, quorate_sim, 'RunbookTest'], kwargs: real_nodes + {'suite': ['node', 'node-long']})
  foreach name : ['AccessTest', 'CopyTest', 'FollowTest', 'InterruptionTest', 'LoadTest']
    test('import_test_' + name, isolated, args: [grpc_python.full_path(), files('import_test.py'), quorate, quorate_node, name], kwargs: real_nodes)
  endforeach
  test(
    'etcd_clients_test',
    npm_install,
    args: [with_clients, grpc_python.full_path(), files('etcd_clients_test.py'), quorate_node, clients_modules],
    kwargs: real_nodes,
  )
endif

# These need Chromium or promtool, or run under load for a while: `tools/dev test --full operations`.
operations_tests = {
  'kubernetes_test': [quorate, quorate_node],
  'resources_test': [quorate_node],
  'restart_under_load_test': [quorate, quorate_node],
  'runbook_index_test': [],
  'runbooks_test': [quorate, quorate_node, mock_clock],
  'status_page_test': [quorate_node],
  'promtool_test': [quorate_node],
  'report_page_test': [quorate_sim],
  'docs_site_test': [],
}
foreach name, programs : operations_tests
  test(
    name,
    isolated,
    args: [py.full_path(), files(name + '.py'), programs],
    kwargs: real_nodes + {'suite': 'operations', 'is_parallel': false, 'timeout': 900},
  )
endforeach

# Much data: these belong to the same part of the full tier, or to that of the soak tier.
test(
  'long_log_test',
  isolated,
  args: [py.full_path(), files('descriptors_test.py'), quorate_node, '-k', 'long_log'],
  env: {'LARGE_DATA': '1'},
  suite: 'operations',
  is_parallel: false,
  timeout: 400,
)
test(
  'large_etcd_test',
  isolated,
  args: [grpc_python.full_path(), files('etcd_size_test.py'), quorate_node],
  env: {'LARGE_DATA': '1'},
  suite: 'operations-soak',
  is_parallel: false,
  timeout: 900,
)
test(
  'large_backup_test',
  isolated,
  args: [py.full_path(), files('backup_test.py'), quorate, quorate_node, '10000000', '-k', 'under_load'],
  suite: 'operations-soak',
  is_parallel: false,
  timeout: 3600,
)

# Libraries and tools for Redis in four languages: `tools/dev test --full libraries`.
libraries = real_nodes + {'suite': 'libraries', 'is_parallel': false, 'timeout': 900}
libraries_modules = meson.project_build_root() / 'node-libraries'
test(
  'libraries_test',
  npm_install,
  args: [
    [meson.current_source_dir() / 'libraries', libraries_modules, files('isolated.sh')],
    [py.full_path(), files('libraries_test.py'), quorate_node, libraries_modules],
  ],
  kwargs: libraries,
)
test(
  'failover_matrix_test',
  npm_install,
  args: [with_clients, grpc_python.full_path(), files('failover_matrix_test.py'), quorate, clients_modules],
  kwargs: libraries,
)
foreach name : ['lock_faults_test', 'redis_tools_test']
  test(name, isolated, args: [grpc_python.full_path(), files(name + '.py'), quorate_node], kwargs: libraries)
endforeach

# Needs root, and first builds the programs with -O2: it belongs to the full tier.
test('package_test', files('package_test.sh'), args: [files('../../tools/dev')], suite: 'package', is_parallel: false, timeout: 3600)
