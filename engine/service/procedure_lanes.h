// engine/service/procedure_lanes.h — the waiting procedures of one scope, and whose turn it is.
//
// Model: each connection has a *lane*, whose procedures finish in order. A lane that has had its turn goes to the back,
//   and one whose first procedure has to wait is passed over. Lanes that begin with a slow procedure have an order of
//   their own.
//   A procedure that has started *ahead* (connection.h) is never the first of its lane. Unless it finishes in one round with
//   the procedure before it, it is withdrawn without a result, and so are those after it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "engine/service/claim_wait.h"
#include "engine/service/round.h"

namespace quorate::service {

// A claim takes effect only once the writes in flight have ended, so one attempt under it may not be enough.
inline constexpr std::uint32_t kAttemptsPerTurn = 3;

enum class Pace : std::uint8_t { kQuick, kSlow };

struct PendingProcedure {
  Ticket ticket;
  std::shared_ptr<Procedure> procedure;
  OwnedTxn compares;                          // of watched keys
  MonoTime since;                             // its timeout counts from then
  Index acknowledged;                         // by this node, when it started
  std::optional<PassedRequests> passed = {};  // if it has started ahead
  std::uint64_t arrival = 0;
  // What its earlier runs have shown:
  Footprint footprint = {};  // before the first one, as declared
  ClaimWait claim_wait = {};
  std::uint32_t conflicts = 0;
  Pace pace = Pace::kQuick;  // kSlow: it was preempted
  bool is_reader = false;    // it wrote nothing, and cannot be validated by compares
  bool needs_pin = false;
  bool needs_clock = false;
  bool runs_alone = false;
};

class ProcedureLanes {
 public:
  using Members = std::vector<PendingProcedure*>;  // valid until they are removed

  void Add(PendingProcedure pending);
  // The procedures for the next round; none if all have to wait.
  Members Select(Pace pace, std::size_t max_count,
                 absl::FunctionRef<bool(PendingProcedure&)> is_ready);
  void MoveToBack(ConnectionId connection);
  // Removes the lane's first procedure, and moves the lane to the back. Returns its next one, or nullptr.
  PendingProcedure* Pop(ConnectionId connection);
  // Removes the first procedures of each lane, for as long as `removes` returns true. It withdraws those that are ahead.
  void PopWhile(absl::FunctionRef<bool(const PendingProcedure&)> removes);
  void Erase(ConnectionId connection);

  // Of the first lane with that pace. nullptr: there is none.
  const PendingProcedure* First(Pace pace) const;
  bool Contains(Ticket ticket) const;
  std::size_t size() const { return lanes_.size(); }

 private:
  using Place = std::pair<Pace, std::uint64_t>;

  std::map<Place, std::list<PendingProcedure>> lanes_;
  std::map<ConnectionId, Place> places_;
  std::uint64_t last_place_ = 0;
};

}  // namespace quorate::service
