// net/resp/expiry_counter.h — how many keys of each namespace have a TTL, for INFO.
//
// Model: the replicated state has no such number, so it is counted in the expiry index. A request reads at most
//   `kMaxRowsAtOnce` rows, and its counts are exact if that is enough. For other namespaces it returns their previous count
//   (at first a lower bound), and starts a new count of a pinned view, one page for each background job. A node without
//   background jobs counts all rows in the request.
// Limits: such counts run at most a twentieth of the time, and only after a request. One count for each namespace.
// Errors: after a read error the previous count stays. Threads: one.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include <map>
#include "net/api/call.h"

namespace quorate {

struct ExpiryCount {
  std::uint64_t keys = 0;
  double expiry_sum_ms = 0;  // of their expiry times, in cluster time
};

class ExpiryCounter {
 public:
  static constexpr std::size_t kMaxRowsAtOnce = 1024;

  // One count for each of `groups`. Requires: the node has a state of each.
  std::vector<ExpiryCount> Count(const NodeContext& node, std::span<const GroupId> groups);

 private:
  struct Counted {
    ExpiryCount count = {};
    Digest rows = {};  // of the state that was counted; none for a lower bound
    MonoTime at = {};
  };
  struct Recount {
    GroupId group;
    Counted counted;
    std::string from;
    std::shared_ptr<const MapReader> reader;
  };

  void StartRecount(const NodeContext& node, std::vector<GroupId> groups);
  void RequestPage(const NodeContext& node);
  void OnPage(const NodeContext& node, const absl::StatusOr<MapPage>& page);

  std::map<GroupId, Counted> counted_;
  std::vector<Recount> recounts_;  // a job is reading the last one
  MonoTime recount_at_ = {};       // the earliest start of the next ones
};

}  // namespace quorate
