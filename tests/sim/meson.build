sim_tests = [
  'cases_codec_test',
  'cases_replay_test',
  'catalogue_check_test',
  'check_campaign_test',
  'check_client_test',
  'check_configuration_test',
  'check_connections_test',
  'check_procedures_test',
  'check_disk_test',
  'check_edges_test',
  'check_availability_test',
  'check_final_test',
  'check_expiry_test',
  'check_ttl_test',
  'check_upgrade_test',
  'check_election_test',
  'check_eras_test',
  'check_fences_test',
  'check_ids_test',
  'check_leftovers_test',
  'check_link_test',
  'check_locks_test',
  'check_log_test',
  'check_snapshot_test',
  'check_standings_test',
  'check_standstill_test',
  'check_step_rules_test',
  'check_step_test',
  'check_switch_marks_test',
  'check_switch_watch_test',
  'cli_coverage_test',
  'cli_aimed_test',
  'cli_feature_pairs_test',
  'cli_merge_test',
  'cli_narrate_test',
  'history_based_test',
  'history_chunk_test',
  'history_record_test',
  'history_serial_test',
  'history_txn_test',
  'history_version_test',
  'lin_formats_test',
  'lin_labelled_test',
  'lin_nasty_test',
  'lin_search_test',
  'lin_spelling_test',
  'scenario_ablation_test',
  'scenario_clock_bound_test',
  'scenario_codec_test',
  'scenario_draw_test',
  'scenario_optional_test',
  'scenario_reader_test',
  'scenario_schema_test',
  'scenario_swarm_test',
  'shrink_test',
  'world_alone_test',
  'world_backends_test',
  'world_resources_test',
  'world_budget_test',
  'world_bursts_test',
  'world_clock_test',
  'world_coverage_test',
  'world_disk_test',
  'world_faults_test',
  'world_members_test',
  'world_net_test',
  'world_beyond_model_test',
  'world_fault_model_test',
  'world_queue_test',
  'world_quiet_test',
  'world_run_test',
  'world_salvage_test',
  'world_schedule_test',
  'check_watches_test',
  'world_history_test',
  'lin_scale_test',
  'mirrored_kv_random_test',
  'mirrored_kv_test',
  'old_commands_test',
  'report_test',
  'client_statistics_test',
  'explore_test',
  'protocols_test',
  'log_history_test',
  'world_aimed_test',
  'world_damage_test',
  'headline_test',
  'every_fault_test',
  'check_late_writes_test',
  'check_outages_test',
  'check_old_disk_test',
  'check_kept_data_test',
  'world_old_disk_test',
]

sources = []
foreach name : sim_tests + 'world_resolve_test'
  sources += name + '.cc'
endforeach
needs = [sim_dep, json_dep, test_main_dep]
program = executable(
  'sim_tests',
  # With grpc_lib, the link fails if gRPC or etcd's translation needs anything of node/.
  link_whole: [sim_libs, grpc_lib, static_library('sim_tests', sources, dependencies: needs, override_options: test_options)],
  dependencies: needs,
)

foreach name : sim_tests
  test(
    name,
    program,
    args: name,
    suite: ['unit', 'sim'],
    timeout: 120,
    env: {
      'QUORATE_ROOT': meson.project_source_root(),
      'RC_PARAMS': 'seed=1 max_success=300',
    },
  )
endforeach

# Every scenario again and again: in parts that run beside each other.
resolve_parts = 12
foreach part : range(resolve_parts)
  test(
    'world_resolve_test_@0@'.format(part),
    program,
    args: 'world_resolve_test',
    suite: part % 6 < 2 ? ['unit', 'sim', 'slow'] : ['unit', 'sim', 'slow', 'long'],
    timeout: 120,
    env: {
      'QUORATE_ROOT': meson.project_source_root(),
      'GTEST_TOTAL_SHARDS': resolve_parts.to_string(),
      'GTEST_SHARD_INDEX': part.to_string(),
    },
  )
endforeach

# The command line around a simulator that simulates nothing.
fake_quorate_sim = executable(
  'fake-quorate-sim',
  'fake_quorate_sim.cc',
  dependencies: sim_dep,
  override_options: test_options,
)
test(
  'cli_suite_test',
  find_program('cli_suite_test.sh'),
  args: [fake_quorate_sim, py.full_path(), meson.current_source_dir() / 'histories'],
  suite: ['unit', 'sim', 'slow'],
  timeout: 120,
)
test(
  'cli_shrink_test',
  find_program('cli_shrink_test.sh'),
  args: [fake_quorate_sim, py.full_path()],
  suite: ['unit', 'sim', 'slow'],
  timeout: 240,
)
test(
  'cli_shards_test',
  find_program('cli_shards_test.sh'),
  args: fake_quorate_sim,
  suite: ['unit', 'sim', 'slow'],
  timeout: 240,
)

test('invariants_page_test', py, args: [files('../../tools/lib/invariants_page.py'), '--check'], suite: 'unit')

test('scenario_subjects_test', py, args: files('scenario_subjects_test.py'), suite: ['unit', 'sim'])

# Marks in the sources against the table of marks.
test(
  'marks_test',
  py,
  args: [files('marks_test.py'), meson.project_source_root(), quorate_sim],
  suite: ['unit', 'sim'],
)

# The real program as a newcomer uses it, in an empty directory.
test(
  'cli_first_minute_test',
  py,
  args: [files('cli_first_minute_test.py'), quorate_sim],
  suite: ['unit', 'sim', 'slow'],
  timeout: 120,
)

# Warnings, zones and the clients' figures.
test('cli_verdicts_test', py, args: [files('cli_verdicts_test.py'), quorate_sim], suite: ['unit', 'sim', 'slow'], timeout: 120)

# Namespaces, the outcomes of the schedule, JUnit and the length of a pass.
test('cli_outcomes_test', py, args: [files('cli_outcomes_test.py'), quorate_sim], suite: ['unit', 'sim', 'slow'], timeout: 120)

test('cli_explore_test', py, args: [files('cli_explore_test.py'), quorate_sim], suite: ['unit', 'sim', 'slow'], timeout: 180)

# The story, the warnings and the summary of `quorate-sim test`.
test('program_reports_test', isolated, args: [py.full_path(), files('program_reports_test.py'), quorate_sim], suite: 'tools', timeout: 300)

# The clock of programs.
libc_calls = executable('libc_calls', 'libc_calls.cc', override_options: test_options)
test('program_time_test', isolated, args: [py.full_path(), files('program_time_test.py'), quorate_sim, libc_calls], suite: 'tools', timeout: 300)

# What traces give to reports.
test('cli_trace_test', py, args: [files('cli_trace_test.py'), quorate_sim], suite: ['unit', 'sim'])

# `quorate-sim test`. The examples need redis-py and ioredis. The full and soak tiers also run the wrong ones.
test('programs_test', isolated, args: [py.full_path(), files('programs_test.py'), quorate_sim], suite: 'tools', timeout: 300)
test('program_hangs_test', isolated, args: [py.full_path(), '-B', files('program_hangs_test.py'), quorate_sim], suite: 'tools', timeout: 300)
foreach name, run : {'services_test': ['QuickTest', 'tools'], 'long_services_test': ['LongTest', 'applications']}
  test(name, isolated, args: [py.full_path(), '-B', files('services_test.py'), quorate_sim, run[0]], suite: run[1], timeout: 900)
endforeach
if find_program('npm', required: false).found()
  foreach name, run : {
    'program_examples_test': [['1', '-k', 'right', '-k', 'guide'], 'tools', 300],
    'all_program_examples_test': [['20', '-k', 'right', '-k', 'the_other', '-k', 'one_shrinks'], 'applications', 1800],
    'long_program_examples_test': [['2000', '-k', 'right', '-k', 'other_correct', '-k', 'and_shrinks'], 'applications-soak', 28800],
  }
    test(
      name,
      npm_install,
      args: [with_clients, grpc_python.full_path(), files('program_examples_test.py'), quorate_sim, clients_modules, run[0]],
      suite: run[1],
      timeout: run[2],
    )
  endforeach
endif
