# What a name ends with is its suite: *_step_test is of suite step, everything else of suite unit.
engine_tests = [
  'alarms_test',
  'availability_test',
  'budget_test',
  'bytes_test',
  'catalogue_test',
  'cluster_clock_test',
  'cluster_version_test',
  'configuration_test',
  'digest_step_test',
  'eventual_test',
  'expiry_test',
  'forwarding_step_test',
  'forwarding_test',
  'host_gate_test',
  'host_queue_test',
  'host_release_test',
  'host_state_test',
  'host_test',
  'host_worker_test',
  'kv_command_test',
  'kv_expiry_test',
  'kv_quota_test',
  'kv_late_test',
  'kv_lost_test',
  'kv_outage_test',
  'kv_model_test',
  'kv_session_test',
  'kv_state_machine_test',
  'kv_transfer_test',
  'kv_translate_test',
  'kv_txn_test',
  'long_outage_test',
  'lost_state_step_test',
  'mode_switch_many_test',
  'lag_tracker_test',
  'mode_switch_test',
  'absence_test',
  'mode_test',
  'options_test',
  'origin_log_test',
  'quorum_test',
  'raft_election_step_test',
  'raft_log_step_test',
  'raft_membership_step_test',
  'raft_peers_step_test',
  'raft_reads_step_test',
  'raft_replication_step_test',
  'raft_sleep_step_test',
  'raft_snapshot_step_test',
  'raft_space_step_test',
  'raft_transfer_step_test',
  'repair_test',
  'route_test',
  'shared_faults_test',
  'state_rebuild_test',
  'fork_test',
  'late_drain_test',
  'history_spans_test',
  'history_test',
]

sources = []
foreach name : engine_tests
  sources += name + '.cc'
endforeach
needs = [engine_dep, test_main_dep]
program = executable(
  'engine_tests',
  link_whole: [engine_lib, static_library('engine_tests', sources, dependencies: needs, override_options: test_options)],
  dependencies: needs,
)

foreach name : engine_tests
  test(
    name,
    program,
    args: name,
    suite: name.endswith('_step_test') ? 'step' : 'unit',
    timeout: 120,
    env: {'QUORATE_ROOT': meson.project_source_root()},
  )
endforeach
