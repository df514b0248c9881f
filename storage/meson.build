# The stores. `storage` is what the simulator runs, too; `rocks` adds what only a real node has: files,
# RocksDB and the disk thread.
storage_lib = static_library(
  'quorate_storage',
  'alone.cc',
  'buffered_kv.cc',
  'entry_survey.cc',
  'gap_cache.cc',
  'keys.cc',
  'log_image.cc',
  'log_mirror.cc',
  'log_outline.cc',
  'log_store.cc',
  'map_store.cc',
  'mem_kv.cc',
  'mirrored_kv.cc',
  'recovery.cc',
  'row_cache.cc',
  'rows.cc',
  'segment_index.cc',
  'segment_kv.cc',
  'segment_log.cc',
  'segment_record.cc',
  'segment_recovery.cc',
  'segment_survey.cc',
  'segment_verifier.cc',
  'summary_cache.cc',
  'verify.cc',
  'write_layer.cc',
  include_directories: root_inc,
  dependencies: [engine_dep, absl_deps],
)
storage_dep = declare_dependency(
  link_with: storage_lib,
  include_directories: root_inc,
  dependencies: [engine_dep, absl_deps],
)

rocks_lib = static_library(
  'quorate_rocks',
  'rocks_files.cc',
  'rocks_kv.cc',
  'rocks_parallel_reads.cc',
  'rocks_reclaimer.cc',
  'segment_files.cc',
  'threaded_log.cc',
  include_directories: root_inc,
  dependencies: [storage_dep, rocksdb_dep, threads_dep],
)
rocks_dep = declare_dependency(
  link_with: rocks_lib,
  include_directories: root_inc,
  dependencies: [storage_dep, rocksdb_dep, threads_dep],
)
