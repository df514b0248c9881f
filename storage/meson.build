# The stores. `storage` is what the simulator runs, too; `rocks` adds what only a real node has: files,
# RocksDB and the disk thread.
storage_lib = static_library(
  'quorate_storage',
  'keys.cc',
  'mem_kv.cc',
  'rows.cc',
  'log/entry_survey.cc',
  'log/log_image.cc',
  'log/log_mirror.cc',
  'log/log_outline.cc',
  'log/log_store.cc',
  'log/mirrored_kv.cc',
  'log/segment_index.cc',
  'log/segment_kv.cc',
  'log/segment_log.cc',
  'log/segment_record.cc',
  'log/segment_recovery.cc',
  'log/segment_survey.cc',
  'log/segment_verifier.cc',
  'recovery/alone.cc',
  'recovery/recovery.cc',
  'recovery/salvage.cc',
  'recovery/salvage_log.cc',
  'recovery/salvage_state.cc',
  'recovery/verify.cc',
  'state/buffered_kv.cc',
  'state/cache_loader.cc',
  'state/cache_warmer.cc',
  'state/compaction_shape.cc',
  'state/gap_cache.cc',
  'state/lost_ranges.cc',
  'state/map_store.cc',
  'state/readable_scan.cc',
  'state/row_cache.cc',
  'state/summary_cache.cc',
  'state/write_layer.cc',
  dependencies: engine_dep,
)
storage_dep = declare_dependency(link_with: storage_lib, dependencies: engine_dep)

rocks_lib = static_library(
  'quorate_rocks',
  'trash.cc',
  'log/segment_files.cc',
  'log/threaded_log.cc',
  'state/rocks_directory.cc',
  'state/rocks_files.cc',
  'state/rocks_kv.cc',
  'state/rocks_levels.cc',
  'state/rocks_parallel_reads.cc',
  'state/rocks_reads.cc',
  'state/rocks_reclaimer.cc',
  'state/rocks_scrubber.cc',
  'state/rocks_status.cc',
  'state/rocks_store.cc',
  dependencies: [storage_dep, rocksdb_dep, threads_dep],
)
rocks_dep = declare_dependency(link_with: rocks_lib, dependencies: [storage_dep, rocksdb_dep, threads_dep])

# Protocols and the CLI need backups without the stores, so these join batches of net/.
backup_format = files('backup/backup_records.cc')
backup_views = files('backup/backup_views.cc')
