// sim/check/locks.h — mutual exclusion of etcd's locks and elections.
//
// Model: a client holds a name from the response of its Lock or Campaign until it begins to release it, or until the end of its
//   lease or a flush of its key is committed. The keys and leases are those of the reference model.
// Reported ids: LOCK-1.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "sim/check/violation.h"
#include "sim/history/reference_history.h"

namespace quorate::sim {

class LockCheck {
 public:
  struct Holder {
    std::string name;
    std::string key;
    std::int64_t lease = 0;  // never granted again
  };

  explicit LockCheck(Verdicts& verdicts) : verdicts_(verdicts) {}

  void OnAcquired(std::uint32_t client, Holder holder) { holders_[client] = std::move(holder); }
  void OnReleasing(std::uint32_t client) { holders_.erase(client); }
  void Verify(const HistoryState& committed,
              const std::map<std::int64_t, ModelRevision>& revisions) const;

 private:
  Verdicts& verdicts_;
  std::map<std::uint32_t, Holder> holders_;
};

}  // namespace quorate::sim
