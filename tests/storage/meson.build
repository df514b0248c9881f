storage_tests = ['buffered_kv_test', 'codec_test', 'compaction_shape_test', 'damage_test', 'keys_test', 'late_salvage_test', 'mem_kv_test', 'outline_test', 'patient_files_test', 'recovery_test', 'segment_kv_test', 'sorted_runs_test']

sources = []
foreach name : storage_tests
  sources += name + '.cc'
endforeach
needs = [rocks_dep, test_main_dep]
program = executable(
  'storage_tests',
  link_whole: [storage_libs, rocks_lib, static_library('storage_tests', sources, dependencies: needs, override_options: test_options)],
  dependencies: needs,
)

foreach name : storage_tests
  test('storage_' + name, program, args: name, suite: 'unit')
endforeach
