# The stores. `storage` is what the simulator runs, too; `rocks` adds what only a real node has: files,
# RocksDB and the disk thread.
storage_lib = static_library(
  'quorate_storage',
  'alone.cc',
  'buffered_kv.cc',
  'gap_cache.cc',
  'keys.cc',
  'log_image.cc',
  'log_store.cc',
  'lost_ranges.cc',
  'map_store.cc',
  'mem_kv.cc',
  'readable_scan.cc',
  'recovery.cc',
  'row_cache.cc',
  'rows.cc',
  'segment_kv.cc',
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
  'rocks_directory.cc',
  'rocks_files.cc',
  'rocks_kv.cc',
  'rocks_parallel_reads.cc',
  'rocks_reads.cc',
  'rocks_reclaimer.cc',
  'rocks_scrubber.cc',
  'rocks_status.cc',
  'rocks_store.cc',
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
