// net/resp/expiry_counter.h — how many keys of each namespace have a TTL, for INFO.
//
// Model: the replicated state has no such number, so it is counted in the expiry index. A request reads at most
//   `kMaxRowsAtOnce` rows, and its counts are exact if that is enough. For other namespaces it returns their previous count
//   (at first a lower bound), and starts a new count of a pinned view on another thread.
// Limits: one thread, which works at most a twentieth of the time, and only after a request. One count for each namespace.
// Errors: after a read error the previous count stays. Threads: one, and the counting thread.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <future>
#include <memory>
#include <span>
#include <vector>

#include "absl/container/btree_map.h"
#include "engine/host.h"

namespace quorate {

struct ExpiryCount {
  std::uint64_t keys = 0;
  double expiry_sum_ms = 0;  // of their expiry times, in cluster time
};

class ExpiryCounter {
 public:
  static constexpr std::size_t kMaxRowsAtOnce = 1024;

  // Waits for the thread, which stops after its current page. The state store must still be open.
  ~ExpiryCounter() { is_stopping_ = true; }

  // From now on every request counts all rows itself.
  void DisableThread() { has_thread_ = false; }
  // One count for each of `groups`. Requires: the host has a state machine for each.
  std::vector<ExpiryCount> Count(const Host& host, std::span<const GroupId> groups, MonoTime now);

 private:
  struct Counted {
    ExpiryCount count = {};
    Digest rows = {};  // of the state that was counted; none for a lower bound
    MonoTime at = {};
  };
  struct Recount {
    absl::btree_map<GroupId, Counted> counted = {};
    Duration took = {};
  };

  void TakeRecount();
  void StartRecount(const Host& host, std::vector<GroupId> groups, MonoTime now);

  bool has_thread_ = true;
  absl::btree_map<GroupId, Counted> counted_;
  MonoTime recount_at_ = {};  // the earliest start of the next one
  std::atomic<bool> is_stopping_ = false;
  std::future<Recount> recount_;
};

}  // namespace quorate
