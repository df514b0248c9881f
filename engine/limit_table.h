// engine/limit_table.h — the engine's limits that no setting of a node changes.
//
// Model: a row is LIMIT(name, default, minimum, small, description). It becomes a field of `Options`, `EraOptions` or
//   `KvLimits`, and a scenario key. A value lies between the minimum and the default. Simulations draw it between the minimum
//   and `small`, so that they reach it. They do not if `small` is 0: a repair can be impossible with a small value, or
//   the checks model it only in part.
// Invariants: all nodes of a cluster have the same values, because some decide what an entry does.
// Units: bytes if the name ends in "_bytes", otherwise a count.
#pragma once
#include <cstddef>

// clang-format off
#define QUORATE_NODE_LIMITS(LIMIT) \
  LIMIT(max_deferred_campaigns, 3, 1, 2, "Campaigns that a replica without a state leaves to the others.") \
  LIMIT(cheap_to_resend_bytes, 16 << 10, 1, 400, "With more in flight, a leader probes a silent follower instead of resending.") \
  LIMIT(max_apply_batch_bytes, 64 << 10, 1, 400, "Maximum bytes applied in one batch; a larger single entry is still applied.") \
  LIMIT(max_open_era_apply_bytes, 16 << 10, 1, 400, "Maximum bytes applied in one batch while late writes are expected.") \
  LIMIT(max_absence_timeouts, 150, 2, 8, "Election timeouts for which a leader retains entries for an absent follower although a snapshot would be smaller.") \
  LIMIT(digest_checkpoint_every, 256, 2, 32, "Entries between the indexes at which every replica reports its digest.") \
  LIMIT(max_digest_samples, 16, 2, 4, "Digests that a replica keeps of each member.") \
  LIMIT(max_past_boots, 64, 1, 3, "Past boots whose watermarks a node keeps.") \
  LIMIT(groups_at_once, 64, 1, 2, "Groups that one step creates, whose timers it fires, or whose members it changes.") \
  LIMIT(max_transfers_per_round, 128, 1, 2, "Maximum leadership transfers in one round of rebalancing, per mode.") \
  LIMIT(max_failure_doublings, 5, 1, 2, "How often rebalancing doubles its pause for a peer that fails as a leader.") \
  LIMIT(max_sync_samples, 8, 3, 4, "Sync times from which a node judges its disk.") \
  LIMIT(max_disk_fault_doublings, 6, 2, 3, "How often a node doubles the time for which it distrusts its disk.") \
  LIMIT(max_link_breaks, 1000, 2, 4, "Breaks of a link that a node counts.") \
  LIMIT(max_round_trip_samples, 8, 3, 4, "Round trips from which a node estimates the delay of a link.") \
  LIMIT(max_stale_timers, 64, 1, 4, "Timers of finished requests that are kept, however few requests are pending.") \
  LIMIT(max_conflict_polls, 64, 1, 2, "Maximum pending listings of conflicts per node.") \
  LIMIT(max_late_drains, 2, 1, 1, "Maximum namespaces whose late writes a node sends at once.") \
  LIMIT(late_window_writes, 512, 1, 6, "Late writes in flight per namespace, over a link without delay.") \
  LIMIT(late_window_bytes, 1 << 20, 1, 400, "Bytes of these late writes.") \
  LIMIT(max_late_window_factor, 64, 1, 3, "Factor by which both grow with the round trip to the leader.") \
  LIMIT(fallback_log_slack_bytes, 1 << 20, 1, 200, "Overwritten fallback writes for which a log is not compacted yet.") \
  LIMIT(max_late_page_entries, 256, 1, 4, "Maximum origin entries in one log entry of late writes.") \
  LIMIT(max_late_page_bytes, 32 << 10, 1, 400, "Maximum bytes of these origin entries; a larger single one is still sent.") \
  LIMIT(max_recovery_row_bytes, 8 << 20, 100, 0, "Memory for the rows from which damaged origin entries are recovered.") \
  LIMIT(max_recovery_search_bytes, 4 << 20, 100, 0, "Bytes that the search for these entries may encode or hash.") \
  LIMIT(max_rebuild_gaps, 4096, 1, 0, "Unreadable ranges that a rebuild of a state fills one by one.") \
  LIMIT(max_row_request_attempts, 5, 2, 3, "Attempts of a rebuild to get a reply from one member.") \
  LIMIT(rebuild_check_bytes, 512 << 10, 100, 2000, "Bytes of a rebuilt state that are verified in one piece of work.") \
  LIMIT(snapshot_check_chunks, 16, 1, 3, "Chunks of a received snapshot that are verified in one piece of work.") \
  LIMIT(snapshot_check_bytes, 128 << 10, 100, 2000, "Maximum bytes of these chunks.") \
  LIMIT(snapshot_seek_chunks, 8, 1, 3, "Chunks that one piece of work reads to resume a snapshot transfer.") \
  LIMIT(queries_between_trims, 64, 1, 4, "Queued pieces of work between two checks for excess queries.") \
  LIMIT(max_load_tries, 4, 1, 2, "Background loads for one read, before the event loop reads the disk itself.") \
  LIMIT(max_catch_up_tries, 64, 1, 3, "Background loads for one change of a watch that catches up.") \
  LIMIT(index_cache_bytes, 32 << 20, 1, 4000, "Memory for the history indexes of watches that catch up.") \
  LIMIT(max_key_count_bytes, 16 << 20, 300, 2000, "Memory for the cached key counts of a namespace.") \
  LIMIT(long_read_pages, 2, 1, 1, "Pages of long reads in one event-loop iteration.") \
  LIMIT(watch_pages, 16, 1, 3, "Pages of changes that watches read in one event-loop iteration.") \
  LIMIT(watch_sweep_pages, 3, 1, 2, "Pages that watches read in addition, after a namespace has changed.") \
  LIMIT(watch_streams_at_once, 256, 1, 2, "Watch streams that get messages, and watches that get progress, in one event-loop iteration.") \
  LIMIT(max_watch_commands, 256, 1, 3, "Maximum pending commands of a watch stream.") \
  LIMIT(leases_at_once, 1024, 1, 3, "Lease timers that are started or checked in one event-loop iteration.") \
  LIMIT(max_batched_operations, 1024, 1, 8, "Maximum operations of the transactions that share a log entry.") \
  LIMIT(large_write_bytes, 4 << 20, 30, 400, "Other clients are served before a write of this size is encoded.")

#define QUORATE_ERA_LIMITS(LIMIT) \
  LIMIT(max_preparing_refreshes, 2, 1, 1, "Maximum refreshes of expiry times that a node prepares at once.") \
  LIMIT(max_report_interval, 16, 2, 4, "Maximum heartbeats between two reports of an idle eventual namespace.") \
  LIMIT(max_removal_factor, 32, 1, 3, "Factor by which a collection of tombstones grows to keep up with writes.") \
  LIMIT(spans_between_coarsenings, 32, 1, 4, "Time spans of an origin's entries that are added before old ones are joined.") \
  LIMIT(max_closed_logs, 32, 1, 2, "Logs of former boots that wait for all members. With more, a majority seals them.") \
  LIMIT(max_own_logs, 256, 2, 4, "Unsealed logs of its own boots with which a node refuses writes. Also applies to fallback.") \
  LIMIT(max_sealed_ends, 256, 1, 3, "Sealed logs of each origin whose ends are remembered. Entries of older ones count as delivered.")

#define QUORATE_KV_LIMITS(LIMIT) \
  LIMIT(max_namespaces, 1000, 1, 4, "Maximum namespaces. A run allows at least those that it starts with.") \
  LIMIT(max_members, 9, 1, 5, "Maximum members. A run allows at least those that it starts with.") \
  LIMIT(max_nonce_nodes, 64, 2, 4, "Nodes whose latest catalogue commands and session openings are remembered.") \
  LIMIT(max_leases, 250'000, 1, 4, "Maximum leases of a namespace.") \
  LIMIT(max_late_eras, 16, 1, 2, "Maximum eras with outstanding late writes, and closed ones that are remembered.") \
  LIMIT(max_fallback_cursors, 256, 1, 3, "Fallback logs of each origin whose cursors are remembered.") \
  LIMIT(max_late_list_bytes, 256 << 20, 1, 1, "A larger list of late writes is full. The checks model only 1 and the default.") \
  LIMIT(max_displaced_bytes, 4 << 20, 1, 100, "A log entry decides no more late writes once they have displaced so much.") \
  LIMIT(max_markers, 500'000, 1, 6, "Delete markers in one set. The checks model a small value only if no switch leaves a member out.") \
  LIMIT(max_marker_bytes, 128 << 20, 1, 0, "Bytes of the delete markers in one set. The checks model only 1 and the default.") \
  LIMIT(max_conflict_records, 10'000, 1, 8, "Conflict records that a node keeps per namespace.") \
  LIMIT(max_conflict_bytes, 16 << 20, 50, 600, "Bytes of these records.") \
  LIMIT(conflict_page_records, 100, 1, 4, "Maximum records in one page of conflicts or listed late writes.") \
  LIMIT(conflict_page_bytes, 256 << 10, 1, 200, "Maximum bytes in such a page; one record may exceed it.") \
  LIMIT(max_claims, 64, 1, 2, "Nodes whose claims on contended keys are remembered.") \
  LIMIT(max_claimed_keys, 1024, 1, 3, "A procedure with more keys claims all keys.") \
  LIMIT(procedure_page_rows, 64, 1, 4, "Rows that a procedure copies at a time for a range.") \
  LIMIT(max_tombstone_runs, 16, 1, 2, "Key ranges that a replica remembers to hold only tombstones.") \
  LIMIT(max_run_key_bytes, 512, 1, 4, "Maximum length of the bounds of such a range.") \
  LIMIT(tombstones_after_run, 24, 1, 3, "Tombstones that a page passes after it has skipped such a range.") \
  LIMIT(scan_page_rows, 1024, 1, 8, "Rows in one page when a collection, a rebuild or a digest scans a table.") \
  LIMIT(max_loaded_ranges, 64, 1, 2, "Maximum ranges that are loaded ahead for one batch.") \
  LIMIT(max_loaded_range_rows, 4096, 1, 8, "Maximum rows that are loaded ahead for one range.") \
  LIMIT(min_examined_keys, 256, 1, 8, "Keys of new entries that are loaded ahead after a cache miss, at least.") \
  LIMIT(max_examined_keys, 2048, 1, 4, "Origin entries with more keys are loaded when they are merged, not when appended.") \
  LIMIT(max_examined_bytes, 128 << 10, 1, 400, "The same for bytes of log entries, while late writes are expected.") \
  LIMIT(min_span_bytes, 1 << 20, 100, 2000, "A span of a history with so many bytes may close, however few changes it has.") \
  LIMIT(unlimited_history_bytes, 256 << 20, 1000, 20'000, "The least size from which a history without a byte limit derives its spans.") \
  LIMIT(history_page_rows, 256, 1, 4, "Maximum rows in one page of a cursor over a history.") \
  LIMIT(history_page_bytes, 256 << 10, 1, 400, "Maximum bytes in such a page.") \
  LIMIT(max_followed_changes, 8, 1, 2, "Changes of a key that a read of the past follows before it searches the indexes.") \
  LIMIT(max_recent_indexes, 4, 1, 2, "Indexes with deleted keys that a read of the past searches first.") \
  LIMIT(max_changes_ahead, 24, 1, 3, "Changes whose rows a watch that catches up requests ahead.") \
  LIMIT(max_past_counts, 16, 1, 2, "Key counts of past revisions that a node remembers per namespace.") \
  LIMIT(max_past_count_key_bytes, 16 << 10, 1, 12, "Maximum length of the bounds of such a count.")
// clang-format on

#define QUORATE_DECLARE_LIMIT(name, usual, ...) std::size_t name = usual;
