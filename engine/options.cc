#include "engine/options.h"

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

class Checker {
 public:
  void Positive(const char* field, Duration value) { Demand(value.ns > 0, field, "must be > 0"); }
  void Positive(const char* field, std::uint64_t value) {
    Demand(value > 0, field, "must be >= 1");
  }
  void Between(const char* field, std::size_t value, std::size_t min, std::size_t max) {
    if (value < min || value > max)
      Demand(false, field, absl::StrCat("must be from ", min, " to ", max).c_str());
  }
  // Keeps the first that does not hold.
  void Demand(bool holds, const char* field, const char* rule) {
    if (holds || !status_.ok()) return;
    status_ = absl::InvalidArgumentError(absl::StrCat(field, " ", rule));
  }
  const absl::Status& status() const { return status_; }

 private:
  absl::Status status_;
};

void CheckKv(Checker& check, const KvLimits& kv) {
  check.Positive("kv.max_key_bytes", kv.max_key_bytes);
  check.Positive("kv.max_value_bytes", kv.max_value_bytes);
  check.Demand(kv.max_value_bytes <= kMostValueBytes, "kv.max_value_bytes",
               "must be at most 8388608");
  check.Positive("kv.max_batch_operations", kv.max_batch_operations);
  check.Positive("kv.max_batch_bytes", kv.max_batch_bytes);
  check.Positive("kv.max_txn_operations", kv.max_txn_operations);
  check.Positive("kv.max_txn_bytes", kv.max_txn_bytes);
  check.Positive("kv.max_range_rows", kv.max_range_rows);
  check.Positive("kv.max_range_bytes", kv.max_range_bytes);
  check.Positive("kv.max_sessions", kv.max_sessions);
  check.Positive("kv.session_window", kv.session_window);
  check.Positive("kv.session_window_bytes", kv.session_window_bytes);
  check.Positive("kv.nonce_window", kv.nonce_window);
  check.Positive("kv.max_expired_rows", kv.max_expired_rows);
}

void CheckEra(Checker& check, const EraOptions& era) {
  check.Demand(era.clock.counter_bits >= 1 && era.clock.counter_bits <= 16,
               "era.clock.counter_bits", "must be between 1 and 16");
  check.Positive("era.clock.bound", era.clock.bound);
  check.Positive("era.resend", era.resend);
  check.Demand(era.resend_most >= era.resend, "era.resend_most", "must not be below era.resend");
  check.Positive("era.notice", era.notice);
  check.Positive("era.collect_most", era.collect_most);
  check.Positive("era.predrain_most", era.predrain_most);
  check.Positive("era.fenced_most", era.fenced_most);
  check.Positive("era.max_entries", era.max_entries);
  check.Positive("era.max_bytes", era.max_bytes);
  check.Positive("era.max_in_flight", era.max_in_flight);
  check.Positive("era.max_in_flight_bytes", era.max_in_flight_bytes);
  check.Positive("era.max_pending", era.max_pending);
  check.Positive("era.max_unmerged_bytes", era.max_unmerged_bytes);
}

#define QUORATE_CHECK_LIMIT(name, usual, min, ...) check.Between(#name, limits.name, min, usual);
void CheckTable(Checker& check, const Options& limits) { QUORATE_NODE_LIMITS(QUORATE_CHECK_LIMIT) }
void CheckTable(Checker& check, const EraOptions& limits) {
  QUORATE_ERA_LIMITS(QUORATE_CHECK_LIMIT)
}
void CheckTable(Checker& check, const KvLimits& limits) { QUORATE_KV_LIMITS(QUORATE_CHECK_LIMIT) }
#undef QUORATE_CHECK_LIMIT

}  // namespace

absl::Status Validate(const Options& options) {
  Checker check;
  check.Positive("heartbeat", options.heartbeat);
  check.Demand(options.election_timeout_min >= options.heartbeat * 2, "election_timeout_min",
               "must be at least two heartbeats");
  check.Demand(options.election_timeout_max >= options.election_timeout_min, "election_timeout_max",
               "must not be below election_timeout_min");
  check.Positive("resend", options.resend);
  check.Positive("request_timeout", options.request_timeout);
  check.Demand(options.start_wait >= Duration(), "start_wait", "must not be negative");
  check.Positive("term_stride", options.term_stride);

  check.Positive("max_append_entries", options.max_append_entries);
  check.Positive("max_append_bytes", options.max_append_bytes);
  check.Positive("max_inflight_messages", options.max_inflight_messages);
  check.Positive("max_inflight_bytes", options.max_inflight_bytes);
  check.Positive("max_unapplied_bytes", options.max_unapplied_bytes);
  check.Positive("max_apply_entries", options.max_apply_entries);
  check.Positive("max_apply_bytes", options.max_apply_bytes);

  check.Positive("snapshot_every", options.snapshot_every);
  check.Positive("snapshot_bytes", options.snapshot_bytes);
  check.Positive("max_view_age", options.max_view_age);
  check.Positive("snapshot_chunk_bytes", options.snapshot_chunk_bytes);
  check.Positive("log_budget_bytes", options.log_budget_bytes);
  check.Demand(options.rebalance_every >= Duration(), "rebalance_every", "must not be negative");

  check.Positive("max_requests", options.max_requests);
  check.Positive("max_reads_per_round", options.max_reads_per_round);
  check.Positive("max_lent_sessions", options.max_lent_sessions);
  check.Demand(options.max_cluster_version >= kBaseClusterVersion &&
                   options.max_cluster_version <= kLatestClusterVersion,
               "max_cluster_version",
               absl::StrCat("must be from ", kBaseClusterVersion.value(), " to ",
                            kLatestClusterVersion.value())
                   .c_str());
  CheckKv(check, options.kv);
  CheckEra(check, options.era);
  CheckTable(check, options);
  CheckTable(check, options.era);
  CheckTable(check, options.kv);
  return check.status();
}

}  // namespace quorate
