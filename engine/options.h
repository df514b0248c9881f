// engine/options.h — program settings of one node. (Who votes is the *configuration*, not an option.)
//
// Model: plain values with defaults for a local network; the simulator draws tiny ones, so that every
//   boundary is crossed thousands of times a run.
// Units: as the suffix says. Invariants (`Validate`): stated at each field.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "engine/base/time.h"
#include "engine/eventual/options.h"
#include "engine/limit_table.h"
#include "engine/version.h"

namespace quorate {

// An entry, a message and a row of the store are read whole.
inline constexpr std::size_t kMostValueBytes = std::size_t{8} << 20;

// Each campaign moves to the next so many terms, and picks one of them at random.
inline constexpr std::uint64_t kTermStride = 1 << 14;

// How large one command may be.
struct SizeLimits {
  std::size_t max_key_bytes = 0;
  std::size_t max_value_bytes = 0;
  std::size_t max_batch_operations = 0;
  std::size_t max_batch_bytes = 0;
  friend bool operator==(const SizeLimits&, const SizeLimits&) = default;
};

// Limits of the state machine. The size limits of commands and transactions may differ between nodes and boots: those of the node that accepts a
// command are logged with it. All others, except `lost_kept_ms`, decide replicated state. They are constants of a cluster,
// and no setting may change them.
struct KvLimits {
  std::size_t max_key_bytes = 4096;
  std::size_t max_value_bytes = std::size_t{1} << 20;
  std::size_t max_batch_operations = 128;              // conditions, and as many writes
  std::size_t max_batch_bytes = std::size_t{4} << 20;  // of any command, too
  std::size_t max_range_rows = 1000;                   // one reply; then a continuation
  std::size_t max_range_bytes = std::size_t{1} << 20;
  std::size_t max_sessions = 10'000;  // per namespace and kind; then the least recently used goes
  std::size_t session_window = 64;    // sequence numbers with their replies
  std::size_t session_window_bytes =
      64 << 10;                         // of rows in these replies; then the oldest lose theirs
  std::size_t max_expired_rows = 1000;  // removed by one entry; then another one
  std::size_t nonce_window = 64;  // requests without a session that a node has under way in a group
  // How long a node keeps values that were lost in conflicts of eventual namespaces; 0 = not at all. Its own affair.
  std::uint64_t lost_kept_ms = 0;
  // For the oldest logged commands, which carry no limits. Equal on all nodes, and never changed. nullopt: as above.
  std::optional<SizeLimits> version1_sizes = {};
  // Of one general transaction (txn.h). Its compares count as operations.
  std::size_t max_txn_operations = 65'536;
  std::size_t max_txn_bytes = std::size_t{20} << 20;
  QUORATE_KV_LIMITS(QUORATE_DECLARE_LIMIT)

  SizeLimits txn_sizes() const {
    return {max_key_bytes, max_value_bytes, max_txn_operations, max_txn_bytes};
  }
  // A longer reply to a batch of transactions is recorded for retries without its results.
  std::size_t max_recorded_results() const { return max_range_bytes + session_window_bytes; }
  SizeLimits sizes() const {
    return {max_key_bytes, max_value_bytes, max_batch_operations, max_batch_bytes};
  }
};
inline constexpr KvLimits kDefaultKvLimits;

struct Options {
  Duration heartbeat = Milliseconds(100);             // > 0
  Duration election_timeout_min = Milliseconds(400);  // >= 2 heartbeats
  Duration election_timeout_max = Milliseconds(800);  // >= min
  Duration resend = Milliseconds(200);                // unanswered messages of any kind; > 0
  Duration request_timeout = Seconds(5);              // where a request brings none

  std::size_t max_append_entries = 1024;  // >= 1
  std::size_t max_append_bytes = std::size_t{1}
                                 << 20;    // one message; a larger single entry still goes
  std::size_t max_inflight_messages = 64;  // per peer and group; >= 1
  std::size_t max_inflight_bytes = std::size_t{8} << 20;
  std::size_t max_unapplied_bytes = std::size_t{64}
                                    << 20;  // proposals refused beyond; a single one still goes
  std::size_t max_apply_entries = 256;      // one Apply effect; >= 1
  std::size_t max_apply_bytes = std::size_t{4}
                                << 20;   // one Apply effect; a larger single entry still goes
  std::size_t log_cache_entries = 4096;  // durable entries kept in memory per group
  std::size_t log_cache_bytes = std::size_t{16} << 20;  // of them; the others are read from the log

  std::uint64_t snapshot_every = 10'000;                // entries between compactions; >= 1
  std::size_t snapshot_bytes = std::size_t{256} << 20;  // of them, if that comes first; >= 1
  std::uint64_t log_keep = 1'000;                       // entries kept behind for slow followers
  std::uint64_t max_view_age =
      10;  // times snapshot_every: a transfer that lags so far and stalls starts over; >= 1
  std::size_t snapshot_chunk_bytes = 256 << 10;  // >= 1

  std::size_t max_requests = 20'000;  // client requests under way at a node
  std::size_t max_reads_per_round = 10'000;
  std::size_t max_parked_requests = 1'000;  // for a namespace not known here yet
  std::size_t max_lent_sessions = 64;       // per group, for clients that bring none

  KvLimits kv;
  EraOptions era;          // of eventual namespaces
  std::uint64_t seed = 0;  // of the randomised election timeouts
  // The highest cluster version that this node agrees to. It has no effect once the cluster's is higher.
  ClusterVersion max_cluster_version = kLatestClusterVersion;

  // Of all logs of the node together (engine/replica/log_budget.h): on disk, and in memory.
  std::uint64_t log_budget_bytes = std::uint64_t{512} << 20;
  std::uint64_t log_cache_budget_bytes = std::uint64_t{64} << 20;
  // Entries that a leader keeps for a follower that lacks them. 0: derived from `log_keep`.
  std::uint64_t log_keep_lagging = 0;
  Duration rebalance_every = {};  // between two rounds of leadership transfers; 0: none
  // Of the keys with undecided fallback writes and their last values, in the memory of all namespaces.
  std::size_t max_fallback_bytes = std::size_t{64} << 20;
  // After its first link, a started node completes no majority for at most this long (engine/raft/recovery.h). >= 0
  Duration start_wait = Seconds(5);
  std::uint64_t term_stride = kTermStride;  // 1: campaigns skip no terms
  QUORATE_NODE_LIMITS(QUORATE_DECLARE_LIMIT)

  // A `log_keep` below the default asks for short logs, whatever the followers lack.
  std::uint64_t KeptForLagging() const {
    constexpr std::uint64_t kDefaultKeep = 1'000;
    constexpr std::uint64_t kDefaultKeepLagging = 1'000'000;
    if (log_keep_lagging != 0) return std::max(log_keep, log_keep_lagging);
    return log_keep < kDefaultKeep ? log_keep : std::max(log_keep, kDefaultKeepLagging);
  }
  // A snapshot transfer, or the catching up after it, has stalled after this time without progress.
  Duration TransferPatience() const { return election_timeout_max * 8; }
  // What nodes and the simulator derive `era.fenced_most` from.
  Duration FenceTimeout() const { return election_timeout_max * 4; }
  // A peer whose log sync hangs has reported it after this time.
  Duration TimeToReportStall() const { return election_timeout_max + election_timeout_min; }
  // How much longer a reply may take if so many bytes are in flight. It allows for a link of about 10 Mbit/s.
  Duration TimeToSend(std::uint64_t bytes) const {
    return resend * static_cast<std::int64_t>(bytes >> 18);
  }
};

// OK, or what is wrong with which field.
absl::Status Validate(const Options& options);

}  // namespace quorate
